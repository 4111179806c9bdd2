// Uploads the file `body` to each address with npm's `webdav`, and prints each status.
// Arguments: the libraries' folder, login, password, addresses.

import { readFileSync } from "node:fs";

const [folder, username, password, ...urls] = process.argv.slice(2);
const { createClient } = await import(`${folder}/node_modules/webdav/dist/node/index.js`);
for (const url of urls.map((text) => new URL(text))) {
  const client = createClient(url.origin, { username, password });
  const put = client.putFileContents(url.pathname, readFileSync("body"));
  console.log(await put.then(() => 201).catch((error) => error.status ?? error));
}
