site_name: Roamcast
site_description: An emulator for publish-subscribe on mobile ad hoc networks
use_directory_urls: false  # so that the built site also works from a folder, without a server
theme:
  name: material
  font: false  # web fonts would be loaded from the internet
  features: [navigation.tabs, navigation.tabs.sticky, navigation.sections, navigation.footer, toc.integrate, content.code.copy]
  icon: {logo: material/access-point-network}
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}
plugins: [search, offline]
hooks: [docs/_hooks/offline_search.py]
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
  - pymdownx.highlight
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
      - tutorials/pi-in-the-loop.md
      - tutorials/field-test.md
      - tutorials/churn.md
      - tutorials/own-parts.md
      - tutorials/prophet.md
  - Guides:
      - Simulation:
          - how-to/simulate/scenarios.md
          - how-to/simulate/traces.md
          - how-to/simulate/workloads.md
          - how-to/simulate/ns2.md
          - how-to/simulate/partitions.md
          - how-to/simulate/location.md
          - how-to/simulate/obstacles.md
          - how-to/simulate/sweeps.md
          - how-to/simulate/advice.md
          - how-to/simulate/compile.md
          - how-to/simulate/plugins.md
          - how-to/simulate/test-parts.md
      - Emulation:
          - how-to/emulate/mininet.md
          - how-to/emulate/access-points.md
          - how-to/emulate/netns.md
          - how-to/emulate/real-devices.md
          - how-to/emulate/middleware.md
      - Real hosts:
          - how-to/deploy/real-radios.md
          - how-to/deploy/clients.md
          - how-to/deploy/mqtt.md
          - how-to/deploy/status.md
          - how-to/deploy/replay-a-walk.md
          - how-to/deploy/fixed-networks.md
      - Analysis:
          - how-to/analyse/report.md
          - how-to/analyse/analysis.md
          - how-to/analyse/waits.md
          - how-to/analyse/captures.md
          - how-to/analyse/import.md
          - how-to/analyse/clusters.md
  - Concepts:
      - Routing:
          - concepts/protocols.md
          - concepts/roaming.md
          - concepts/recovery.md
          - concepts/adaptive.md
          - concepts/shortest-path.md
          - concepts/baselines.md
          - concepts/congestion.md
          - concepts/guarantees.md
      - Experiments:
          - concepts/delivery.md
          - concepts/disruptions.md
          - concepts/worlds.md
          - concepts/radio.md
          - concepts/mobility.md
          - concepts/clocks.md
      - security.md
  - Results:
      - Overview: results/index.md
      - results/which-protocol.md
      - results/dynamic-topology.md
      - results/studies.md
      - results/tree.md
      - results/validation.md
      - results/rivals.md
      - results/worlds.md
      - results/performance.md
  - Reference:
      - reference/glossary.md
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
      - reference/stored-formats.md
      - reference/metrics.md
      - reference/tables.md
      - reference/disruptions.md
      - reference/records.md
      - reference/messages.md
      - reference/api.md
      - reference/parts.md
      - reference/strategies.md
      - reference/control-protocol.md
      - reference/papers.md
  - Development:
      - development/design.md
      - development/testing.md
      - development/extending.md
  - Appendix:
      - Protocols of single papers:
          - concepts/exchange.md
          - concepts/stabilization.md
      - Evaluations of single papers:
          - results/epidemic.md
          - results/exchange.md
          - results/self-stabilizing.md
      - Design notes:
          - development/recovery-budget.md
          - development/durable-subscriptions.md
          - development/mqtt-gateways.md
          - development/loop-freedom.md
