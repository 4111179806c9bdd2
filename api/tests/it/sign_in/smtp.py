"""An SMTP server that prints its ports, and appends each mail to a file as a line of JSON.

It needs a password, or an access token from its second port. It defers the first mail to busy@,
refuses all mail to nobody@, and does not relay to abroad@.
Its arguments are that file, the kind of security, and a file with its key and certificate.
It ends when its standard input is closed.
"""
import asyncio
import base64
import email
import email.policy
import json
import logging
import ssl
import sys
import urllib.parse

from aiosmtpd.smtp import SMTP, AuthResult


class Handler:
    is_busy = True

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        to = ",".join(envelope.rcpt_tos)
        with open(sys.argv[1], "a") as log:
            facts = {"to": to, "text": mail.get_content(), "hello": session.host_name}
            print(json.dumps({**mail, **facts, "grant": session.auth_data}), file=log)
        if to.startswith("abroad@"):
            return "554 5.7.1 relay access denied"
        if to.startswith("busy@") and self.is_busy:
            self.is_busy = False
            return "451 try again later"
        return "550 no such mailbox" if to.startswith("nobody@") else "250 OK"

    async def auth_XOAUTH2(self, server, arguments):
        sent = base64.b64decode(arguments[1]).decode()
        start, _, grant = sent.rstrip("\1").partition("token-for-")
        is_known = start == "user=skep\1auth=Bearer "
        return AuthResult(success=is_known, handled=False, auth_data=grant)


async def issue_token(reader, writer):
    await reader.readline()
    headers = email.message_from_bytes(await reader.readuntil(b"\r\n\r\n"))
    body = await reader.readexactly(int(headers["Content-Length"]))
    form = dict(urllib.parse.parse_qsl(body.decode()))
    status, answer = "401 Unauthorized", {"error": "invalid_client"}
    if (form["client_id"], form["client_secret"]) == ("files", "client secret"):
        grant = form["grant_type"] + form.get("refresh_token", "")
        status, answer = "200 OK", {"access_token": "token-for-" + grant}
    text = json.dumps(answer)
    writer.write(f"HTTP/1.1 {status}\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
    writer.close()


def authenticate(server, session, envelope, mechanism, sent):
    return AuthResult(success=sent.password == b"smtp secret", handled=False)


async def main():
    handler = Handler()
    options = dict(authenticator=authenticate, auth_required=True, auth_require_tls=False)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(sys.argv[3])
    if sys.argv[2] == "starttls":
        options.update(tls_context=tls, require_starttls=True)
    server = await asyncio.get_running_loop().create_server(
        lambda: SMTP(handler, hostname="localhost", **options), "127.0.0.1", 0,
        ssl=tls if sys.argv[2] == "tls" else None,
    )
    issuer = await asyncio.start_server(issue_token, "127.0.0.1", 0, ssl=tls)
    print(*(it.sockets[0].getsockname()[1] for it in (server, issuer)), flush=True)
    await asyncio.to_thread(sys.stdin.read)


logging.disable(logging.ERROR)
asyncio.run(main())
