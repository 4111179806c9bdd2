// A stand-in for an office editor. All who open a file share its text and one lock, and each
// person's calls go to another node, as they might behind a load balancer.
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

interface Document {
  time: string;
  lines: string[];
}

type FileInfo = Record<'BaseFileName' | 'LastModifiedTime' | 'UserFriendlyName', string> & {
  UserCanWrite: boolean;
};

export async function startEditor(nodes: string[]) {
  const documents = new Map<string, Document>();
  const tokens: string[] = [];

  async function answer(request: IncomingMessage) {
    const { pathname, searchParams } = new URL(request.url!, url);
    if (pathname === '/hosting/discovery') {
      const action = (ext: string) => `<action name="edit" ext="${ext}" urlsrc="${url}/edit?"/>`;
      return `<wopi-discovery><net-zone><app>${action('docx')}${action('pptx')}</app></net-zone></wopi-discovery>`;
    }
    const form = new URLSearchParams(await text(request));
    const token = form.get('access_token')!;
    const source = searchParams.get('WOPISrc')!;
    if (!tokens.includes(token)) tokens.push(token);
    const file = nodes[tokens.indexOf(token) % nodes.length] + new URL(source).pathname;
    async function call(ending: string, override?: string, body?: string, more = {}) {
      const headers = { 'x-wopi-override': override ?? '', 'x-wopi-lock': 'stand-in', ...more };
      const method = override ? 'POST' : 'GET';
      const sent = await fetch(`${file}${ending}?access_token=${token}`, { method, headers, body });
      if (!sent.ok) throw new Error(`${override}: ${sent.status} ${await sent.text()}`);
      return sent;
    }
    const info = (await (await call('')).json()) as FileInfo;
    if (!info.UserCanWrite) return `<!doctype html><h1>Viewing ${info.BaseFileName}</h1>`;
    if (!documents.has(source)) {
      await call('/contents');
      await call('', 'LOCK');
      documents.set(source, { time: info.LastModifiedTime, lines: [] });
    }
    const document = documents.get(source)!;
    if (form.has('line')) {
      document.lines.push(`${info.UserFriendlyName}: ${form.get('line')}`);
      const stamp = { 'x-cool-wopi-timestamp': document.time };
      const saved = await call('/contents', 'PUT', document.lines.join('\n'), stamp);
      document.time = ((await saved.json()) as FileInfo).LastModifiedTime;
    }
    if (form.has('leave')) await call('', 'UNLOCK');
    return `<!doctype html><h1>${info.BaseFileName}</h1><pre>${document.lines.join('\n')}</pre>
      <form method="post"><input type="hidden" name="access_token" value="${token}">
      <label>Line <input name="line"></label><button>Save</button>
      <button name="leave">Save and leave</button></form>`;
  }

  const server = createServer((request, response) => {
    response.setHeader('content-type', 'text/html');
    void answer(request)
      .catch(String)
      .then((body) => response.end(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, stop: () => server.close().closeAllConnections() };
}
