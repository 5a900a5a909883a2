"""The MAODV-style overlay tree, with its repair and merging."""
