"""The simulators of jaeger-self-managing-thesis, which run the node's own protocols on overlays without a radio.

The experiments are `hierarchy` (section 3.3.3), `exchanges` (4.4.3), `layered` (4.5) and `optimizing` (5.6).
"""
