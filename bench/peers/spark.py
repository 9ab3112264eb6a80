"""A Spark session that stays running. It executes each line of stdin as SQL statements, and then prints a line."""
import importlib
import sys

session = importlib.import_module("pyspark.sql").SparkSession.builder.config(map={
    "spark.master": "local[2]", "spark.driver.memory": "4g", "spark.ui.enabled": "false",
    "spark.sql.shuffle.partitions": "2"}).getOrCreate()
for line in sys.stdin:
    for statement in line.split("; "):
        session.sql(statement)
    print("done", flush=True)
