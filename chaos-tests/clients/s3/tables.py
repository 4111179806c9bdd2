"""Writes a partitioned data set with pyarrow, and a Delta table with two racing writers."""

import os
from concurrent.futures import ThreadPoolExecutor

import pyarrow as pa
import pyarrow.dataset as ds
from deltalake import CommitProperties, DeltaTable, write_deltalake
from pyarrow.fs import FileType, S3FileSystem

ENDPOINTS = [os.environ["AWS_ENDPOINT_URL"], os.environ["OTHER_ENDPOINT"]]
ACCESS, SECRET = os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
TABLE = "s3://tables/delta"

files = S3FileSystem(access_key=ACCESS, secret_key=SECRET, region="us-east-1",
                     endpoint_override=ENDPOINTS[0], allow_bucket_creation=True)
files.create_dir("tables/empty")
assert files.get_file_info("tables/empty").type == FileType.Directory
rows = pa.table({"n": range(3000), "kind": ["a", "b c", "ü"] * 1000})
ds.write_dataset(rows, "tables/set", filesystem=files, format="parquet",
                 partitioning=["kind"], partitioning_flavor="hive")
read = ds.dataset("tables/set", filesystem=files, partitioning="hive").to_table()
assert read.sort_by("n") == rows
files.delete_dir("tables/set")
assert files.get_file_info("tables/set").type == FileType.NotFound


def options(endpoint):
    return {"AWS_ENDPOINT_URL": endpoint, "AWS_ALLOW_HTTP": "true", "AWS_REGION": "us-east-1",
            "AWS_ACCESS_KEY_ID": ACCESS, "AWS_SECRET_ACCESS_KEY": SECRET}


def append(endpoint, numbers):
    for number in numbers:
        write_deltalake(TABLE, pa.table({"n": [number]}), mode="append",
                        storage_options=options(endpoint),
                        commit_properties=CommitProperties(max_commit_retries=50))


append(ENDPOINTS[0], [0])
with ThreadPoolExecutor() as pool:
    list(pool.map(append, ENDPOINTS, [range(1, 11), range(11, 21)]))
table = DeltaTable(TABLE, storage_options=options(ENDPOINTS[1]))
paths = [uri.removeprefix("s3://") for uri in table.file_uris()]
assert table.version() == 20
assert sorted(ds.dataset(paths, filesystem=files).to_table()["n"].to_pylist()) == list(range(21))
