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
  - The first hour:
      - Overview: index.md
      - Run a trace:
          - start/install.md
          - start/quickstart.md
          - tutorials/trace-to-figure.md
      - Read the result:
          - how-to/analyse/report.md
          - concepts/delivery.md
          - concepts/disruptions.md
          - concepts/protocols.md
      - Go further:
          - tutorials/mininet-wifi.md
          - tutorials/churn.md
  - The core in depth:
      - Simulation:
          - how-to/simulate/scenarios.md
          - how-to/simulate/traces.md
          - how-to/simulate/workloads.md
          - how-to/simulate/partitions.md
          - how-to/simulate/obstacles.md
          - how-to/simulate/sweeps.md
          - how-to/simulate/advice.md
          - how-to/simulate/compile.md
      - Your own mechanisms:
          - tutorials/repair-and-handoff.md
          - tutorials/own-parts.md
          - tutorials/prophet.md
          - how-to/simulate/plugins.md
          - how-to/simulate/test-parts.md
      - Emulation and real nodes:
          - how-to/emulate/mininet.md
          - how-to/emulate/access-points.md
          - how-to/emulate/netns.md
          - how-to/deploy/clients.md
          - how-to/deploy/status.md
      - Analysis:
          - how-to/analyse/analysis.md
          - how-to/analyse/waits.md
          - how-to/analyse/captures.md
          - how-to/analyse/import.md
          - how-to/analyse/clusters.md
      - Concepts:
          - concepts/roaming.md
          - concepts/recovery.md
          - concepts/adaptive.md
          - concepts/shortest-path.md
          - concepts/congestion.md
          - concepts/guarantees.md
          - concepts/worlds.md
          - concepts/radio.md
          - concepts/mobility.md
          - concepts/clocks.md
          - security.md
      - Results:
          - results/studies.md
          - results/tree.md
          - results/dynamic-topology.md
          - results/validation.md
          - results/worlds.md
          - results/performance.md
  - Papers:
      - Guides:
          - how-to/simulate/location.md
          - how-to/deploy/fixed-networks.md
      - Concepts:
          - concepts/exchange.md
          - concepts/stabilization.md
      - Results:
          - Overview: results/index.md
          - results/epidemic.md
          - results/exchange.md
          - results/self-stabilizing.md
  - Rivals:
      - Guides:
          - how-to/simulate/ns2.md
          - how-to/emulate/middleware.md
      - Concepts:
          - concepts/baselines.md
      - Results:
          - results/which-protocol.md
          - results/rivals.md
  - Deployment:
      - Tutorials:
          - tutorials/pi-in-the-loop.md
          - tutorials/field-test.md
      - Guides:
          - how-to/deploy/real-radios.md
          - how-to/emulate/real-devices.md
          - how-to/deploy/replay-a-walk.md
          - how-to/deploy/mqtt.md
      - Reference:
          - reference/fleet-file.md
  - Reference:
      - reference/glossary.md
      - reference/commands.md
      - reference/scenario.md
      - reference/node-settings.md
      - reference/node-file.md
      - reference/study-file.md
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
      - Design notes:
          - development/recovery-budget.md
          - development/durable-subscriptions.md
          - development/loop-freedom.md
          - development/mqtt-gateways.md
