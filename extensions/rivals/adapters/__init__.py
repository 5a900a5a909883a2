"""Systems for `middleware.system`. Like a plug-in, each module names its class as ADAPTER."""
