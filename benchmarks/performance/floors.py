"""The floors of the commands: the least that plain tools need for the same data, as shell commands by name."""

import shlex


def python(*lines: str) -> str:
    return shlex.join(["python", "-c", "\n".join(lines)])


# Java's default compiler and collector would double the time of so short a session.
LIGHT_JAVA = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"

FLOORS = {
    "start Python": python("pass"),
    "import NumPy": python("import numpy"),
    "PySpark: `SELECT 1`": python(
        "import os",
        "from pyspark.sql import SparkSession",
        "os.environ['SPARK_LOCAL_IP'] = '127.0.0.1'",
        "builder = SparkSession.builder.config('spark.ui.enabled', 'false')",
        f"builder.config('spark.driver.extraJavaOptions', '{LIGHT_JAVA}')",
        "builder.getOrCreate().sql('SELECT 1').collect()",
    ),
    "orjson: parse the records": python(
        "import pathlib, orjson",
        "for log in pathlib.Path('RUN').rglob('*.jsonl'):",
        "    for line in log.read_bytes().splitlines():",
        "        orjson.loads(line)",
    ),
    "pandas: read `outcomes`": python("import pandas", "pandas.read_parquet('RUN/tables/outcomes')"),
    # Through a file object of Python's, Arrow's threads can abort a process that ends at once.
    "pandas: read `runs`": python(
        "import pandas, pyarrow.fs",
        "pandas.read_parquet('STUDY/runs.parquet', filesystem=pyarrow.fs.LocalFileSystem())",
    ),
    "pandas: read the two logs": python("import pandas", "list(map(pandas.read_csv, ['SENT.csv', 'RECEIVED.csv']))"),
    "pandas: read the positions": python("import pandas", "pandas.read_csv('POSITIONS.csv')"),
    "pandas: read the contacts": python("import pandas", "pandas.read_csv('CONTACTS.csv')"),
    "pandas: read the workbook": python("import pandas", "pandas.read_excel('SAMPLE.xlsx', engine='calamine')"),
    "pandas: read the JSON Lines": python("import pandas", "pandas.read_json('SAMPLE.jsonl', lines=True)"),
    "pandas: read SUMO's Parquet": python(
        "import pandas, pyarrow.fs",
        "pandas.read_parquet('SAMPLE.fcd.parquet', filesystem=pyarrow.fs.LocalFileSystem())",
    ),
    "ElementTree: parse the animation": python(
        "import xml.etree.ElementTree as xml", "xml.parse('SAMPLE.netanim.xml')"
    ),
    "pandas: read the contact plan": python("import pandas", "pandas.read_csv('SAMPLE.ionrc', sep=' ')"),
    "pandas: read the range test": python("import pandas", "pandas.read_csv('SAMPLE.rangetest.csv')"),
    "Matplotlib: draw a line": python(
        "from matplotlib.figure import Figure",
        "figure = Figure()",
        "figure.subplots().plot([1, 2])",
        "for suffix in 'svg', 'pdf', 'png':",
        "    figure.savefig(f'line.{suffix}')",
    ),
    "tshark: count conversations": "mergecap -a -F pcap -w - RUN/captures/*.pcap | tshark -n -q -z conv,ip -r -",
    "tshark: print": "tshark -n -r RUN/captures/0.pcap",
    "the same with AODV": "roamcast run FLOWS.toml --measure --set node.strategy=aodv",
    "the same with built-in parts": "roamcast run ROAMING.toml --measure",
}
