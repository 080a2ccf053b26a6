"""Stands for `duckdb -csv -cmd SETUP QUERY`."""

import csv
import sys

from engines import DuckDb

_, as_csv, option, setup, query = sys.argv
assert (as_csv, option) == ("-csv", "-cmd")
result = DuckDb(setup).connection.execute(query)
csv.writer(sys.stdout, lineterminator="\n").writerows([[of[0] for of in result.description], *result.fetchall()])
