"""Prints the values of a raw table's state in the trash as JSON: trash.py METADATA_URL"""

import json
import sys

from pyiceberg.table import StaticTable

values = StaticTable.from_metadata(sys.argv[1]).scan().to_arrow()["value"].to_pylist()
print(json.dumps([value.decode() for value in values]))
