"""Finds the values in a record that the schema does not enumerate."""

from roamcast.node.schema.record_values import enumerations, schema_type


def unknown_values(record):
    """Yield a description of each unknown enumerated value in a well-formed record."""
    for field, known in enumerations().get(record["kind"], {}).items():
        outer, _, inner = field.partition(".")
        found = [item[inner] for item in record[outer]] if inner else [record[outer]]
        if inner == "type":
            found = list(map(schema_type, found))
        yield from (f"{record['kind']}.{field} {value[:16]!a}" for value in found if value not in known)
