"""The services of every part, for plug-ins (docs/reference/parts.md)."""

from roamcast.node.core.parts.part import Part

__all__ = ["Part"]
