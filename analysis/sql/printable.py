"""Prepares the result of a user's query for printing."""

from collections.abc import Sequence

from pyspark.sql import Column, DataFrame
from pyspark.sql import functions as sql
from pyspark.sql.types import ArrayType, DataType, MapType, StringType, StructField, StructType


def printable(frame: DataFrame) -> DataFrame:
    """Return the rows with valid text, and with distinct names for the columns and for the fields of each struct.

    A cast from bytes can give invalid UTF-8, which Spark Connect cannot transfer. It becomes U+FFFD.
    """
    columns = []
    for index, field in enumerate(_with_distinct_names(frame.schema)):
        column = sql.col(f"c{index}").cast(field.dataType)
        columns.append(_with_valid_text(column, field.dataType).alias(field.name))
    by_position = frame.toDF(*(f"c{index}" for index in range(len(columns))))
    return by_position.select(*columns)


def distinct_names(names: Sequence[str]) -> list[str]:
    """Number the repetitions of each name, as in ratio, ratio_2. A name that occurs once stays."""
    distinct: list[str] = []
    for name in names:
        candidate = name
        number = 1
        while candidate in distinct or (number > 1 and candidate in names):
            number += 1
            candidate = f"{name}_{number}"
        distinct.append(candidate)
    return distinct


def _with_distinct_names(struct: StructType) -> StructType:
    named = zip(distinct_names(struct.names), struct, strict=True)
    return StructType([StructField(name, _renamed(field.dataType)) for name, field in named])


def _renamed(kind: DataType) -> DataType:
    match kind:
        case StructType():
            return _with_distinct_names(kind)
        case ArrayType():
            return ArrayType(_renamed(kind.elementType))
        case MapType():
            return MapType(_renamed(kind.keyType), _renamed(kind.valueType))
    return kind


def _with_valid_text(column: Column, kind: DataType) -> Column:
    match kind:
        case StringType():
            return sql.make_valid_utf8(column)
        case ArrayType():
            return sql.transform(column, lambda item: _with_valid_text(item, kind.elementType))
        case MapType():
            column = sql.transform_keys(column, lambda key, _: _with_valid_text(key, kind.keyType))
            return sql.transform_values(column, lambda _, value: _with_valid_text(value, kind.valueType))
        case StructType():
            fields = [_with_valid_text(column[field.name], field.dataType).alias(field.name) for field in kind]
            return sql.when(column.isNotNull(), sql.struct(*fields))
    return column
