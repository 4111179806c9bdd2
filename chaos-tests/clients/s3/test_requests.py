"""Signatures and bodies, with requests that boto3 signs but would not send."""

import json
import os
import re
from contextlib import closing
from email.header import decode_header
from hashlib import sha256
from http.client import HTTPConnection
from urllib.parse import quote

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from bucket_case import ACCESS, CLIENT, ENDPOINT, SECRET, BucketCase, connect

SIGNER = SigV4Auth(Credentials(ACCESS, SECRET), "s3", "US")


def connected():
    return closing(HTTPConnection(ENDPOINT.removeprefix("http://"), timeout=60))


def send(method, url, body=None, headers=()):
    """Returns the response, with `result` as its error code or else its body."""
    with connected() as connection:
        connection.request(method, url.removeprefix(ENDPOINT), body, dict(headers))
        answer = connection.getresponse()
        answer.result = re.sub(r"(?s).*<Code>(.*)</Code>.*", r"\1", answer.read().decode())
        return answer


def signed(method, path, payload="UNSIGNED-PAYLOAD", headers=()):
    headers = {"x-amz-content-sha256": payload, **dict(headers)}
    request = AWSRequest(method, ENDPOINT + path, headers)
    SIGNER.add_auth(request)
    return request


def result(request, body=None):
    return send(request.method, request.url, body, request.headers).result


def signed_chunks(request, pieces, trailer):
    previous = request.headers["Authorization"][-64:]

    def sign(kind, *texts):
        lines = [f"AWS4-HMAC-SHA256-{kind}", request.context["timestamp"],
                 SIGNER.credential_scope(request), previous]
        hashes = [sha256(text.encode()).hexdigest() for text in texts]
        return SIGNER.signature("\n".join(lines + hashes), request)

    for piece in [*pieces, ""]:
        previous = sign("PAYLOAD", "", piece)
        yield f"{len(piece):x};chunk-signature={previous}\r\n{piece or trailer}\r\n"
    yield "x-amz-trailer-signature:" + sign("TRAILER", trailer + "\n") + "\r\n\r\n"


class Requests(BucketCase):
    def test_wrong_keys(self):
        for options, status, code in [
            ({"secret": "gatewaysecret"}, 403, "SignatureDoesNotMatch"),
            ({"access": "SKEPUNKNOWN"}, 403, "InvalidAccessKeyId"),
            ({"signature_version": "s3"}, 400, "InvalidRequest"),
        ]:
            with self.refused(status, code):
                connect(**options).put_object(Bucket=self.bucket, Key="a", Body="x")

    def test_the_bucket_of_another_user(self):
        rest = {"Authorization": f"Bearer {os.environ['SKEP_TOKEN']}",
                "Content-Type": "application/json"}
        send("PUT", "/a/user/stranger", '{"GroupPath": "/"}', rest)
        made = send("POST", "/a/auth/token/personal", '{"UserLogin": "stranger"}', rest)
        stranger = connect(access=json.loads(made.result)["AccessToken"], secret="gatewaysecret")
        self.put("a")
        for key in ["a", "absent"]:
            with self.refused(403, "AccessDenied"):
                stranger.get_object(Bucket=self.bucket, Key=key)
            with self.refused(403, "AccessDenied"):
                stranger.copy_object(Bucket="personal-files", Key=key,
                                     CopySource=f"{self.bucket}/{key}")
        with self.refused(409, "BucketAlreadyExists"):
            stranger.create_bucket(Bucket=self.bucket)
        with self.refused(403, "AccessDenied"):
            stranger.create_bucket(Bucket="unused")
        self.assertNotIn(self.bucket, [it["Name"] for it in stranger.list_buckets()["Buckets"]])

    def test_a_signature_needs_one_of_the_two_dates(self):
        self.put("a")
        path = f"/{self.bucket}/a"
        dated = signed("GET", path, headers={"Date": "the signer sets it"})
        self.assertNotIn("X-Amz-Date", dated.headers)
        self.assertEqual(result(dated), "a")
        for name in ["X-Amz-Date", "Authorization"]:
            request = signed("GET", path)
            del request.headers[name]
            self.assertEqual(result(request), "AccessDenied")
            request.headers[name] = ""
            self.assertEqual(result(request), "AccessDenied")

    def test_every_character_is_signed_as_boto3_does(self):
        text = "".join(map(chr, range(1, 128))) + "ä"
        with self.refused(404, "NoSuchKey"):
            self.s3.get_object(Key=text)
        self.put("a")
        query = "&".join(f"a{it}={it}" for it in [quote(one, safe="") for one in text])
        self.assertEqual(result(signed("GET", f"/{self.bucket}/a?download&{query}")), "a")

    def test_presigned_urls_of_both_versions(self):
        key = {"Bucket": self.bucket, "Key": "a b+é"}
        for client in [CLIENT, connect(signature_version="s3v4", region_name="US")]:
            put = client.generate_presigned_url("put_object", key)
            get = client.generate_presigned_url("get_object", {"ResponseContentType": "x/y", **key})
            self.assertEqual(send("PUT", put, "text").result, "")
            copy = {"x-amz-copy-source": f"{self.bucket}/other"}
            self.assertEqual(send("PUT", put, headers=copy).status, 403)
            self.assertEqual(send("DELETE", get).result, "SignatureDoesNotMatch")
            self.assertEqual(send("GET", get).result, "text")
            self.assertEqual(send("GET", get, headers={"X-Amz-Cf-Id": "1"}).result, "text")
            preflight = send("OPTIONS", put, headers={"Access-Control-Request-Method": "PUT"})
            self.assertEqual(preflight.headers["Access-Control-Allow-Origin"], "*")
            listing = client.generate_presigned_url("list_objects", {"Bucket": self.bucket})
            self.assertEqual(send("GET", listing).status, 200)
            for seconds in [-1, 8 * 86400]:
                url = client.generate_presigned_url("get_object", key, seconds)
                self.assertEqual(send("GET", url).result, "AccessDenied")

    def test_the_forms_of_cells_clients_and_of_hosts(self):
        token, key = os.environ["SKEP_TOKEN"], {"Bucket": "io", "Key": f"{self.bucket}/e\u0301"}
        connect(access=token, secret="gatewaysecret").put_object(Body="text", **key)
        gateway = connect(access="gateway", secret="gatewaysecret", signature_version="s3v4")
        url = gateway.generate_presigned_url("get_object", key)
        self.assertEqual(send("GET", url).result, "AccessDenied")
        self.assertEqual(send("GET", f"{url}&pydio_jwt={token}").result, "text")
        self.assertEqual(send("GET", url, headers={"X-Pydio-Bearer": token}).result, "text")
        by_host = signed("GET", "/", headers={"Host": f"{self.bucket}.localhost"})
        self.assertIn("<Key>e\u0301</Key>", result(by_host))

    def test_thumbnails_of_cells_clients(self):
        pixel = b"GIF89a\1\0\1\0\x80\0\0\x20\x40\x60\0\0\0,\0\0\0\0\1\0\1\0\0\2\2D\1\0;"
        CLIENT.put_object(Bucket=self.bucket, Key="a.gif", Body=pixel)
        bearer = {"Authorization": f"Bearer {os.environ['SKEP_TOKEN']}"}
        stat = send("GET", f"/a/tree/stat/{self.bucket}/a.gif", headers=bearer)
        node = json.loads(stat.result)["Node"]
        small = json.loads(node["MetaStore"]["ImageThumbnails"])["thumbnails"][0]
        key = f"pydio-thumbstore/{node['Uuid']}-{small['size']}.{small['format']}"
        self.assertRegex(CLIENT.get_object(Bucket="io", Key=key)["ContentType"], "image/(jpeg|png)")
        CLIENT.delete_object(Bucket=self.bucket, Key="a.gif")
        with self.refused(404, "NoSuchKey"):
            CLIENT.get_object(Bucket="io", Key=key)

    def test_a_plus_in_the_source_of_a_copy_is_a_space(self):
        self.put("a b", "a+b")
        for sent, key in [("a+b", b"a b"), ("a%2Bb", b"a+b")]:
            source = {"x-amz-copy-source": f"{self.bucket}%2F{sent}"}
            result(signed("PUT", f"/{self.bucket}/copy", headers=source))
            self.assertEqual(self.read("copy"), key)

    def test_metadata_comes_back_in_ascii(self):
        name, text = "x-amz-meta-title", "Grüße aus 東京, bis später"
        request = signed("PUT", f"/{self.bucket}/a", headers={name: text})
        send("PUT", request.url, "x", {**request.headers, name: text.encode()})
        shown = self.s3.head_object(Key="a")["Metadata"]["title"]
        self.assertEqual(decode_header(shown), [(text.encode(), "utf-8")])

    def test_signed_chunks(self):
        request = signed("PUT", f"/{self.bucket}/a", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", {
            "x-amz-decoded-content-length": "9", "x-amz-trailer": "x-amz-checksum-crc32"})
        chunks = list(signed_chunks(request, ["1234", "56789"], "x-amz-checksum-crc32:y/Q5Jg=="))
        whole = "".join(chunks)
        self.assertEqual(result(request, "".join(chunks[:2])), "IncompleteBody")
        for changed in [whole.replace("\n1234", "\n4321"), whole.replace("y/Q5", "AAAA")]:
            self.assertEqual(result(request, changed), "SignatureDoesNotMatch")
        self.assertEqual(self.keys(), [])
        self.assertEqual((result(request, whole), self.read("a")), ("", b"123456789"))

    def test_a_file_in_one_chunk_or_of_unknown_length(self):
        path, size = f"/{self.bucket}/a", 17 << 20
        request = signed("PUT", path, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
                         {"x-amz-decoded-content-length": str(size)})
        chunks = list(signed_chunks(request, ["x" * size], ""))
        self.assertEqual(result(request, "".join(chunks[:2])), "")
        self.assertEqual(result(signed("PUT", path), iter([b"a", b"b"])), "")
        self.assertEqual(self.read("a"), b"ab")

    def test_bad_bodies_change_nothing(self):
        self.put("a")
        path, one = f"/{self.bucket}", "<Object><Key>a</Key></Object>"
        delete = signed("POST", f"{path}?delete")
        form = {"Content-Type": "multipart/form-data; boundary=x"}
        for request, body, code in [
            (signed("PUT", f"{path}/a", "0" * 64), "x", "XAmzContentSHA256Mismatch"),
            (signed("PUT", f"{path}/a?unknown"), "x", "NotImplemented"),
            (signed("POST", path, headers=form), "--x", "MalformedPOSTRequest"),
            (AWSRequest("POST", path, form), "--x", "MalformedPOSTRequest"),
            (signed("PATCH", f"{path}/a"), "x", "MethodNotAllowed"),
            (signed("GET", "/?max-buckets=0"), None, "InvalidArgument"),
            (delete, f"<Delete>{one}", "MalformedXML"),
            (delete, f"<Delete>{one * 1001}</Delete>", "MalformedXML"),
            (delete, f"<Delete>{one}</Delete>" + " " * (4 << 20), "MaxMessageLengthExceeded"),
        ]:
            self.assertEqual(result(request, body), code)
        self.assertEqual(self.read("a"), b"a")

    def test_a_put_without_the_whole_object_changes_nothing(self):
        self.put("a")
        path = f"/{self.bucket}/a"
        piece = signed("PUT", path, headers={"Content-Range": "bytes 1-1/2"})
        self.assertEqual(result(piece, "x"), "NotImplemented")
        with connected() as connection:
            connection.putrequest("PUT", path)
            for name, value in signed("PUT", path).headers.items():
                connection.putheader(name, value)
            connection.endheaders()
            self.assertEqual(connection.getresponse().status, 411)
        with self.refused(400, "BadDigest"):
            self.s3.put_object(Key="folder/", ContentMD5="A" * 22 + "==")
        self.assertEqual((self.keys(), self.read("a")), (["a"], b"a"))

    def test_answers_without_the_object_tell_its_lifetime_or_size(self):
        self.s3.put_object(Key="a", Body="text", CacheControl="max-age=5")
        for sent, status, name, value in [
            ({"If-None-Match": "*"}, 304, "Cache-Control", "max-age=5"),
            ({"Range": "bytes=4-"}, 416, "Content-Range", "bytes */4"),
        ]:
            request = signed("GET", f"/{self.bucket}/a", headers=sent)
            answer = send("GET", request.url, headers=request.headers)
            self.assertEqual((answer.status, answer.headers[name]), (status, value))

    def test_a_connection_that_got_no_continue_is_closed(self):
        request = signed("PUT", f"/{self.bucket}/empty", headers={"Expect": "100-continue"})
        answer = send("PUT", request.url, "", request.headers)
        self.assertEqual(answer.headers["Connection"], "close")
