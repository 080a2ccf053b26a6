"""Rewrites all rows of a table into one file, as another engine would: compact.py TABLE < LINES"""

import sys

from engines import PyIceberg

table = PyIceberg(sys.stdin.read()).catalog.load_table(sys.argv[1])
table.overwrite(table.scan().to_arrow())
