"""Objects with their headers, conditions, copies, tags and versions."""

import hashlib
from concurrent.futures import ThreadPoolExecutor

from botocore.exceptions import ClientError
from bucket_case import CLIENT, BucketCase

# The check values of the algorithms, which are those of the digits 1 to 9.
CHECKSUMS = {"CRC32": "y/Q5Jg==", "CRC32C": "4waSgw==", "CRC64NVME": "rosUhgp5mIg=",
             "SHA1": "98O8HYCOBHMq32eZZczDTKeuNEE=",
             "SHA256": "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU="}


class Objects(BucketCase):
    def test_headers_come_back_as_written(self):
        sent = dict(ContentType="application/octet-stream", CacheControl="max-age=5",
                    ContentLanguage="de", Metadata={"empty": "", "two": "a b"})
        self.s3.put_object(Key="a.html", Body="text", ContentEncoding="br, aws-chunked", **sent)
        etag = f'"{hashlib.md5(b"text").hexdigest()}"'
        head = self.other.head_object(Key="a.html")
        self.assertHas(head, ETag=etag, ContentLength=4, ContentEncoding="br", **sent)
        self.assertIn("sandbox", head["ResponseMetadata"]["HTTPHeaders"]["content-security-policy"])
        renamed = self.s3.get_object(Key="a.html", ResponseContentType="x/y")
        self.assertHas(renamed, ContentType="x/y")
        self.put("a.html")
        self.assertHas(self.s3.head_object(Key="a.html"), Metadata={}, CacheControl=None)
        with self.refused(400, "MetadataTooLarge"):
            self.s3.put_object(Key="b", Metadata={"long": "x" * 2048})

    def test_checksums_and_ranges(self):
        for name, value in CHECKSUMS.items():
            field = {f"Checksum{name}": value}
            with self.refused(400, "BadDigest"):
                self.s3.put_object(Key="wrong", Body="12345678", **field)
            self.assertHas(self.s3.put_object(Key="a", Body="123456789", **field), **field)
            self.assertHas(self.s3.head_object(Key="a", ChecksumMode="ENABLED"), **field)
        for md5, code in [("A" * 22 + "==", "BadDigest"), ("", "InvalidDigest")]:
            with self.refused(400, code):
                self.s3.put_object(Key="wrong", Body="x", ContentMD5=md5)
        self.assertEqual(self.keys(), ["a"])
        for ends, text in [("2-3", b"34"), ("7-", b"89"), ("-1", b"9"), ("8-99", b"9")]:
            self.assertEqual(self.read("a", Range=f"bytes={ends}"), text)
        with self.refused(416, "InvalidRange"):
            self.read("a", Range="bytes=9-")

    def test_a_key_is_kept_exactly_or_refused(self):
        kept = [" ", '"&<', "%41+", "a/b", "a/recycle_bin/c", "back\\slash:", "dot.", "e\u0301",
                "é", "é" * 255]
        self.put(*kept)
        for key in ["a", "a/b/", "a/b/c", "x//y", "/", "x/../y", "x" * 256,
                    "line\n", "recycle_bin/x"]:
            with self.subTest(key):
                with self.refused(400, "InvalidArgument"):
                    self.put(key)
                with self.refused(404, "NoSuchKey"):
                    self.read(key)
                self.s3.delete_object(Key=key)
        with self.refused(400, "KeyTooLongError"):
            self.put("long/" * 205)
        self.assertEqual([self.read(key).decode() for key in self.keys()], kept)

    def test_a_folder_is_a_key_only_if_it_was_written(self):
        self.put("a/b/c")
        with self.refused(404, "NoSuchKey"):
            self.read("a/")
        with self.refused(400, "InvalidArgument"):
            self.s3.put_object(Key="a/", Body="bytes")
        self.s3.put_object(Key="a/", Metadata={"mode": "755"}, IfNoneMatch="*")
        self.s3.copy_object(Key="z/", CopySource=f"{self.bucket}/a/")
        self.assertHas(self.s3.head_object(Key="z/"), ContentLength=0, Metadata={"mode": "755"})
        self.assertEqual(self.keys(Prefix="a/", Delimiter="/"), ["a/"])
        self.s3.delete_object(Key="a/")
        self.assertEqual(self.keys(), ["a/b/c", "z/"])

    def test_conditions(self):
        with self.refused(404, "NoSuchKey"):
            self.s3.put_object(Key="a", IfMatch="*")
        etag = self.s3.put_object(Key="a")["ETag"]
        for call in [self.s3.put_object, self.s3.get_object, self.s3.delete_object]:
            with self.refused(412, "PreconditionFailed"):
                call(Key="a", IfMatch="other")
        modified = self.s3.head_object(Key="a", IfMatch=etag)["LastModified"]
        for condition in [{"IfNoneMatch": etag}, {"IfModifiedSince": modified}]:
            with self.refused(304, "304"):
                self.read("a", **condition)
        for condition in [{"Key": "a", "IfMatch": etag}, {"Key": "b", "IfNoneMatch": "*"}]:
            def write(number, condition=condition):
                try:
                    [self.s3, self.other][number % 2].put_object(Body=str(number), **condition)
                except ClientError as error:
                    return error.response["Error"]["Code"]
            with ThreadPoolExecutor(8) as pool:
                results = list(pool.map(write, range(8)))
            self.assertEqual(results.count("PreconditionFailed"), 7)
            self.assertEqual(int(self.read(condition["Key"])), results.index(None))

    def test_copies_and_tags(self):
        self.s3.put_object(Key="a ?", Body="123456789", Metadata={"m": "1"}, Tagging="k=v+w&bare")
        source = {"CopySource": {"Bucket": self.bucket, "Key": "a ?"}}
        tags = [{"Key": "bare", "Value": ""}, {"Key": "k", "Value": "v w"}]
        for target in [{"Bucket": name, "Key": "copy"} for name in [self.bucket, "personal-files"]]:
            CLIENT.copy_object(**target, **source)
            copy = CLIENT.get_object(**target)
            self.assertHas(copy, Metadata={"m": "1"}, TagCount=2, ChecksumCRC32=CHECKSUMS["CRC32"])
            self.assertHas(CLIENT.get_object_tagging(**target), TagSet=tags)
        with self.refused(400, "InvalidRequest"):
            self.s3.copy_object(Key="a ?", **source)
        with self.refused(412, "PreconditionFailed"):
            self.s3.copy_object(Key="b", CopySourceIfNoneMatch=copy["ETag"], **source)
        self.s3.copy_object(Key="a ?", MetadataDirective="REPLACE", ChecksumAlgorithm="SHA1",
                            **source)
        self.assertHas(self.s3.get_object(Key="a ?"), Metadata={}, ChecksumSHA1=CHECKSUMS["SHA1"])
        with self.refused(400, "InvalidTag"):
            self.s3.put_object_tagging(Key="copy", Tagging={"TagSet": tags * 2})
        self.s3.put_object_tagging(Key="copy", Tagging={"TagSet": tags[:1]})
        self.s3.delete_object_tagging(Key="a ?")
        self.assertHas(self.s3.get_object_tagging(Key="copy"), TagSet=tags[:1])
        self.assertHas(self.s3.get_object_tagging(Key="a ?"), TagSet=[])

    def test_answers_name_the_version_and_the_kind_of_checksum(self):
        self.put("a")
        version = {"Key": "a", "VersionId": "null"}
        for answer in [self.s3.put_object_tagging(Tagging={"TagSet": []}, **version),
                       self.s3.get_object_tagging(**version),
                       self.s3.delete_object_tagging(**version)]:
            self.assertHas(answer, VersionId="null")
        self.assertHas(self.s3.list_object_versions()["Versions"][0], ChecksumAlgorithm=["CRC32"])
        copy = {"Key": "b", "CopySource": {"Bucket": self.bucket, **version}}
        self.assertHas(self.s3.copy_object(**copy)["CopyObjectResult"], ChecksumType="FULL_OBJECT")
        self.s3.create_multipart_upload(Key="b", ChecksumAlgorithm="SHA1")
        [upload] = self.s3.list_multipart_uploads()["Uploads"]
        self.assertHas(upload, ChecksumAlgorithm="SHA1", ChecksumType="COMPOSITE")
        part = self.s3.upload_part_copy(UploadId=upload["UploadId"], PartNumber=1, **copy)
        self.assertHas(part, CopySourceVersionId="null")
        with self.refused(400, "InvalidArgument"):
            self.s3.get_object_attributes(Key="a", ObjectAttributes=["Size"])

    def test_old_versions(self):
        self.bucket, own = "common-files", self.bucket
        key = {"Bucket": self.bucket, "Key": own}
        for text in "123":
            CLIENT.put_object(Body=text, **key)
        ids = self.pages("list_object_versions", "Versions[].VersionId", size=1, Prefix=own)
        self.bucket = own
        texts = [CLIENT.get_object(VersionId=one, **key)["Body"].read() for one in ids]
        self.assertEqual((ids[0], texts), ("null", [b"3", b"2", b"1"]))
        self.s3.copy_object(Key="old", CopySource={"VersionId": ids[2], **key})
        self.assertEqual(self.read("old"), b"1")
        for _ in range(2):
            CLIENT.delete_object(VersionId=ids[1], **key)
        with self.refused(404, "NoSuchVersion"):
            CLIENT.get_object(VersionId=ids[1], **key)
