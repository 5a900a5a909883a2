"""The broker as hosts run it: broker.py joins the core and the layers, and plugins.py checks the parts of plug-ins."""
