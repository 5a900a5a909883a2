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
hooks: [docs/_hooks/reference.py]
validation:
  omitted_files: warn
  unrecognized_links: warn
  anchors: warn
markdown_extensions:
  - admonition
  - pymdownx.highlight: {noclasses: true}
  - pymdownx.snippets: {base_path: !relative $docs_dir, check_paths: true}
  - pymdownx.superfences
  - toc: {permalink: true}
plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [src]
          options: {show_root_heading: true, show_source: false, heading_level: 3, merge_init_into_class: true}
nav:
  - Start:
      - Overview: index.md
      - start/install.md
      - start/quickstart.md
  - Tutorials:
      - tutorials/trace-to-figure.md
      - tutorials/field-test.md
      - tutorials/churn.md
      - tutorials/prophet.md
  - How-to guides:
      - how-to/scenarios.md
      - how-to/traces.md
      - how-to/workloads.md
      - how-to/partitions.md
      - how-to/location.md
      - how-to/obstacles.md
      - how-to/sweeps.md
      - how-to/compile.md
      - how-to/analysis.md
      - how-to/clusters.md
      - how-to/netns.md
      - how-to/middleware.md
      - how-to/mininet.md
      - how-to/virtual-time.md
      - how-to/real-radios.md
      - how-to/gateway.md
      - how-to/fixed-networks.md
      - how-to/live-map.md
      - how-to/replay-a-walk.md
      - how-to/desk-replay.md
      - how-to/status.md
      - how-to/clients.md
      - how-to/mqtt.md
      - how-to/captures.md
      - how-to/plugins.md
  - Concepts:
      - concepts/delivery.md
      - concepts/pipeline.md
      - concepts/worlds.md
      - concepts/radio.md
      - concepts/mobility.md
      - concepts/protocols.md
      - concepts/mpl.md
      - concepts/adaptive.md
      - concepts/mesh.md
      - concepts/congestion.md
      - concepts/recovery.md
      - concepts/roaming.md
      - concepts/stabilization.md
      - concepts/exchange.md
      - concepts/optimization.md
      - concepts/clocks.md
      - security.md
  - Results:
      - results/which-protocol.md
      - results/drawn-scenarios.md
      - results/studies.md
      - results/index.md
      - results/dynamic-topology.md
      - results/epidemic.md
      - results/self-stabilizing.md
      - results/layered.md
      - results/planned.md
      - results/self-optimizing.md
      - results/location.md
      - results/mobile.md
      - results/mesh.md
      - results/protocols.md
      - results/busy-channel.md
      - results/exchange.md
      - results/radio.md
      - results/worlds.md
      - results/losses.md
      - results/performance.md
  - Reference:
      - reference/commands.md
      - reference/scenario.md
      - reference/node-settings.md
      - reference/node-file.md
      - reference/fleet-file.md
      - reference/warnings.md
      - reference/filters.md
      - reference/formats/index.md
      - reference/formats/simulators.md
      - reference/formats/gps.md
      - reference/formats/contacts.md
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
      - development/loop-freedom.md
