site_name: Roamcast
site_description: An emulator for publish-subscribe on mobile ad hoc networks
use_directory_urls: false  # so that the built site also works from a folder, without a server
theme:
  name: readthedocs
  highlightjs: false  # it would be loaded from the internet
  navigation_depth: 2
extra_css: [style.css]
exclude_docs: |
  _hooks/
  examples/
validation:
  omitted_files: warn
  unrecognized_links: warn
  anchors: warn
markdown_extensions:
  - admonition
  - pymdownx.highlight: {noclasses: true}
  - pymdownx.superfences
  - toc: {permalink: true}
nav:
  - Start:
      - Overview: index.md
      - start/install.md
      - start/quickstart.md
  - Tutorials:
      - tutorials/repair-and-handoff.md
      - tutorials/trace-to-figure.md
      - tutorials/mininet-wifi.md
      - tutorials/field-test.md
      - tutorials/churn.md
      - tutorials/prophet.md
  - Guides for simulation:
      - how-to/simulate/scenarios.md
      - how-to/simulate/traces.md
      - how-to/simulate/workloads.md
      - how-to/simulate/ns2.md
      - how-to/simulate/partitions.md
      - how-to/simulate/location.md
      - how-to/simulate/obstacles.md
      - how-to/simulate/sweeps.md
      - how-to/simulate/compile.md
      - how-to/simulate/plugins.md
  - Guides for emulation:
      - how-to/emulate/mininet.md
      - how-to/emulate/access-points.md
      - how-to/emulate/vagrant.md
      - how-to/emulate/netns.md
      - how-to/emulate/virtual-time.md
      - how-to/emulate/middleware.md
  - Guides for real hosts:
      - how-to/deploy/real-radios.md
      - how-to/deploy/clients.md
      - how-to/deploy/mqtt.md
      - how-to/deploy/status.md
      - how-to/deploy/live-map.md
      - how-to/deploy/without-cables.md
      - how-to/deploy/replay-a-walk.md
      - how-to/deploy/desk-replay.md
      - how-to/deploy/gateway.md
      - how-to/deploy/fixed-networks.md
  - Guides for analysis:
      - how-to/analyse/analysis.md
      - how-to/analyse/captures.md
      - how-to/analyse/clusters.md
  - Concepts:
      - concepts/delivery.md
      - concepts/worlds.md
      - concepts/radio.md
      - concepts/mobility.md
      - concepts/protocols.md
      - concepts/shortest-path.md
      - concepts/mpl.md
      - concepts/adaptive.md
      - concepts/mesh.md
      - concepts/baselines.md
      - concepts/congestion.md
      - concepts/guarantees.md
      - concepts/recovery.md
      - concepts/roaming.md
      - concepts/stabilization.md
      - concepts/exchange.md
      - concepts/optimization.md
      - concepts/clocks.md
      - security.md
  - Results:
      - results/index.md
      - results/which-protocol.md
      - results/studies.md
      - results/tree.md
      - results/radio.md
      - results/ns2.md
      - results/worlds.md
      - results/performance.md
      - results/dynamic-topology.md
      - results/epidemic.md
      - results/self-stabilizing.md
      - results/exchange.md
      - results/errata.md
  - Reference:
      - reference/commands.md
      - reference/scenario.md
      - reference/node-settings.md
      - reference/node-file.md
      - reference/study-file.md
      - reference/fleet-file.md
      - reference/warnings.md
      - reference/filters.md
      - reference/formats/index.md
      - reference/formats/simulators.md
      - reference/formats/gps.md
      - reference/formats/contacts.md
      - reference/formats/links.md
      - reference/run-directory.md
      - reference/metrics.md
      - reference/tables.md
      - reference/records.md
      - reference/api.md
      - reference/strategies.md
      - reference/control-protocol.md
      - reference/glossary.md
      - reference/papers.md
  - Development:
      - development/design.md
      - development/testing.md
      - development/extending.md
      - development/recovery-budget.md
      - development/durable-subscriptions.md
      - development/loop-freedom.md
