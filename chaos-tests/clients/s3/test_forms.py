"""Uploads from forms that boto3 has signed."""

import os
from base64 import b64encode
from hashlib import md5, sha256

from bucket_case import ENDPOINT, BucketCase, connect
from test_requests import send
from urllib3 import encode_multipart_formdata


class Forms(BucketCase):
    def post(self, data, fields, version="s3v4", most=1 << 30, url=None, changed=(), **headers):
        conditions = [["content-length-range", 0, most], *({name: fields[name]} for name in fields)]
        form = connect(signature_version=version).generate_presigned_post(
            self.bucket, "up/${filename}", dict(fields), conditions)
        parts = {**form["fields"], **dict(changed), "file": ("ä b", data)}
        body, kind = encode_multipart_formdata(parts)
        return send("POST", url or form["url"], body, {"Content-Type": kind, **headers})

    def test_both_signatures_store_a_file_with_its_properties(self):
        tags = "<Tagging><TagSet><Tag><Key>a b</Key><Value>c+d</Value></Tag></TagSet></Tagging>"
        for version, data in [("s3", b""), ("s3v4", os.urandom(1 << 20))]:
            digest = b64encode(sha256(data).digest()).decode()
            fields = {"Content-Type": "image/png", "x-amz-meta-by": "Ana", "tagging": tags,
                      "x-amz-checksum-algorithm": "SHA256", "x-amz-checksum-sha256": digest}
            answer = self.post(data, fields, version)
            self.assertEqual(answer.status, 204, answer.result)
            self.assertEqual(answer.headers["Location"], f"{ENDPOINT}/{self.bucket}/up/%C3%A4%20b")
            self.assertEqual(self.read("up/ä b"), data)
            self.assertHas(self.s3.head_object(Key="up/ä b", ChecksumMode="ENABLED"),
                           ContentType="image/png", Metadata={"by": "Ana"}, ChecksumSHA256=digest,
                           ETag=answer.headers["ETag"])
            self.assertHas(self.s3.get_object_tagging(Key="up/ä b"),
                           TagSet=[{"Key": "a b", "Value": "c+d"}])

    def test_the_answer_names_the_object(self):
        host = f"{self.bucket}.localhost"
        created = self.post(b"x", {"success_action_status": "201"}, url="/", Host=host)
        self.assertIn(f"<PostResponse><Location>http://{host}/up/%C3%A4%20b</Location>"
                      f"<Bucket>{self.bucket}</Bucket><Key>up/ä b</Key>", created.result)
        moved = self.post(b"x", {"success_action_redirect": f"{ENDPOINT}/done?a=1#top"})
        query = f"a=1&bucket={self.bucket}&key=up%2F%C3%A4%20b&etag=%22{md5(b'x').hexdigest()}%22"
        self.assertEqual((moved.status, moved.headers["Location"]),
                         (303, f"{ENDPOINT}/done?{query}#top"))

    def test_a_refused_form_stores_nothing(self):
        self.assertEqual(self.post(bytes(300_001), {}, most=300_000).result, "EntityTooLarge")
        for changed, code in [
            ({"x-amz-signature": "0" * 64}, "SignatureDoesNotMatch"),
            ({"x-amz-algorithm": "other"}, "InvalidArgument"),
            ({"x-amz-date": "20200101T000000Z"}, "AccessDenied"),
            ({"key": "elsewhere"}, "AccessDenied"),
        ]:
            self.assertEqual(self.post(b"x", {}, changed=changed).result, code)
        self.assertEqual(self.keys(), [])
