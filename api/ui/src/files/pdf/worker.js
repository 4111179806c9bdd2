// Starts the worker of pdf.js, whose address is the first message. pdf.js skips what it cannot
// read and only logs that, so this tells the page.

const SKIPPED =
  /Unable to decode|Invalid stream|loadFont|Font .* not available|ignoring (XObject|errors during|sub-stream|pattern|shading|the rest)/i;

console.warn = (text) => SKIPPED.test(text) && postMessage({ hasSkipped: true });

addEventListener('message', ({ data }) => import(data).catch(reportError), { once: true });
