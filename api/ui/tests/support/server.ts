import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { waitUntil } from './cluster';

/** Starts an outside server, waits until it answers, and returns the function that ends it. */
export async function startServer(
  program: string,
  words: string[],
  answers: (output: string) => boolean,
) {
  const server = spawn(program, words);
  let output = '';
  for (const stream of [server.stdout, server.stderr])
    stream.on('data', (bytes: Buffer) => (output += bytes.toString()));
  process.once('exit', () => server.kill());
  await waitUntil(`${program} answers`, () => {
    if (server.exitCode !== null) throw new Error(`${program} failed: ${output}`);
    return answers(output);
  });
  return async () => {
    if (server.kill()) await once(server, 'exit');
  };
}
