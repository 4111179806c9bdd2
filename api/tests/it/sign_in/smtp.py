"""An SMTP server that prints its port, and appends each mail to a file as a line of JSON.

It needs a password, defers the first mail to busy@, and refuses all mail to nobody@.
Its arguments are that file, the kind of security, and a file with its key and certificate.
It ends when its standard input is closed.
"""
import asyncio
import email
import email.policy
import json
import logging
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult


class Handler:
    is_busy = True

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        to = ",".join(envelope.rcpt_tos)
        with open(sys.argv[1], "a") as log:
            print(json.dumps({**mail, "to": to, "text": mail.get_content()}), file=log)
        if to.startswith("busy@") and self.is_busy:
            self.is_busy = False
            return "451 try again later"
        return "550 no such mailbox" if to.startswith("nobody@") else "250 OK"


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
    print(server.sockets[0].getsockname()[1], flush=True)
    await asyncio.to_thread(sys.stdin.read)


logging.disable(logging.ERROR)
asyncio.run(main())
