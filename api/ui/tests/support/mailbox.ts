// An SMTP server on loopback that keeps the texts of its mails.
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';

const unquoted = (text: string) =>
  text
    .replaceAll('=\n', '')
    .replace(/=([0-9A-F]{2})/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));

/** A text with many letters outside ASCII comes in Base64. Each character stands for a byte. */
function decoded(mail: string) {
  const [head, body] = mail.split('\n\n');
  return /^Content-Transfer-Encoding: base64/m.test(head)
    ? `${head}\n\n${Buffer.from(body, 'base64').toString('latin1')}`
    : unquoted(mail);
}

export async function startMailbox() {
  const mails: string[] = [];
  const server = createServer((socket) => {
    let text: string | undefined;
    socket.write('220 ready\r\n');
    const lines = createInterface({ input: socket, crlfDelay: Infinity });
    lines.on('error', () => socket.destroy());
    lines.on('line', (line) => {
      if (text !== undefined && line !== '.') return void (text += `${line}\n`);
      if (text !== undefined) mails.push(decoded(text));
      text = line === 'DATA' ? '' : undefined;
      socket.write(line === 'DATA' ? '354 go on\r\n' : '250 ok\r\n');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { mails, port: (server.address() as AddressInfo).port, stop: () => server.close() };
}
