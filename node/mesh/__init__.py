"""Content-based routing without a tree, written against the public interface in node/strategy like any plug-in."""
