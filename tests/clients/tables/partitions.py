"""Prints the first partition value of each data file: partitions.py TABLE < LINES"""

import sys

from engines import PyIceberg

for task in PyIceberg(sys.stdin.read()).catalog.load_table(sys.argv[1]).scan().plan_files():
    print(task.file.partition[0])
