"""Reads tables with a query engine, which is set up by the lines of `strandline table connect`."""

import datetime
import decimal
import os
import shlex

import pyarrow

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)


class PyIceberg:
    def __init__(self, lines):
        names = {}
        exec(lines, names)
        self.catalog = names["catalog"]

    def read(self, table):
        return self.catalog.load_table(table).scan().to_arrow()

    def count(self, table, column, value):
        from pyiceberg.expressions import EqualTo

        return self.catalog.load_table(table).scan(EqualTo(column, value)).to_arrow().num_rows


class Sql:
    def read(self, table):
        return self.query(f"SELECT * FROM strandline.{table}")

    def count(self, table, column, value):
        return self.query(f"SELECT 1 FROM strandline.{table} t WHERE t.{column} = {value!r}").num_rows


class DuckDb(Sql):
    def __init__(self, lines):
        import duckdb
        import duckdb_extensions

        self.connection = duckdb.connect(config={"autoinstall_known_extensions": False})
        for name in ["avro", "httpfs", "aws", "iceberg"]:
            duckdb_extensions.import_extension(name, con=self.connection)
        # Only DuckDB's shell has this function.
        password = repr(os.environ.get("STRANDLINE_PASSWORD", ""))
        self.connection.execute(lines.replace("getenv('STRANDLINE_PASSWORD')", password))

    def query(self, sql):
        return self.connection.execute(sql).to_arrow_table()


class Spark(Sql):
    def __init__(self, lines):
        from pyspark.sql import SparkSession

        builder = SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false")
        # The tests have downloaded what `--packages` names.
        builder = builder.config("spark.driver.extraClassPath", os.environ["ICEBERG_JARS"])
        builder = builder.config("spark.sql.session.timeZone", "UTC").config("spark.driver.host", "127.0.0.1")
        words = shlex.split(os.path.expandvars(lines.replace("\\\n", "")))
        for option, setting in zip(words, words[1:]):
            if option == "--conf":
                builder = builder.config(*setting.split("=", 1))
        self.session = builder.getOrCreate()

    def query(self, sql):
        return self.session.sql(sql).toArrow()


ENGINES = {"pyiceberg": PyIceberg, "duckdb": DuckDb, "spark": Spark}


def plain(value, of_type=None):
    """A value as JSON would have it, without the members that are null."""
    if value is None:
        return None
    if of_type is not None and pyarrow.types.is_map(of_type):
        return {key: plain(item, of_type.item_type) for key, item in value}
    if isinstance(value, dict):
        members = {key: plain(item, of_type and of_type.field(key).type) for key, item in value.items()}
        return {key: item for key, item in members.items() if item is not None}
    if isinstance(value, list):
        return [plain(item, of_type and of_type.value_type) for item in value]
    if isinstance(value, bytes):
        return value.hex()
    if isinstance(value, datetime.datetime):
        return (value.replace(tzinfo=value.tzinfo or EPOCH.tzinfo) - EPOCH) // datetime.timedelta(microseconds=1)
    if isinstance(value, decimal.Decimal):
        return f"{value:f}"
    return str(value) if isinstance(value, datetime.date) else value


def rows(engine, table):
    found = engine.read(table)
    of_type = pyarrow.struct(found.schema)
    return [plain(row, of_type) for row in found.to_pylist()]
