// Adds the upload tray and keyboard shortcuts to the page of a public link.
//
// Invariants:
// - A file is sent again only if the visitor asks, because each copy is stored.
// - The script never leaves the page by itself, because a file can be dropped at any moment.

const RUNNING_MAX = 3;

const find = (selector, within = document) => within.querySelector(selector);
const [form, tray, keys] = [find('.upload'), find('.tray'), find('.keys')];

/** The uploads. Their `state` is `queued`, `running`, `failed` or `done`. */
let uploads = [];
const receipt = new XMLHttpRequest();
const inState = (...states) => uploads.filter(({ state }) => states.includes(state));

function add(file, isFolder) {
  const line = find('template', tray).content.firstElementChild.cloneNode(true);
  const upload = { file, line, share: 0, call: new XMLHttpRequest() };
  find('bdi', line).textContent = file.name;
  find('.retry', line).onclick = () => {
    enter(upload, 'queued');
    find('.cancel', line).focus();
    advance();
  };
  find('.cancel', line).onclick = () => {
    uploads = uploads.filter((other) => other !== upload);
    line.remove();
    upload.call.abort();
    advance();
  };
  find('ul', tray).append(line);
  uploads.push(upload);
  if (!isFolder) return enter(upload, 'queued');
  enter(upload, 'failed', tray.dataset.folder);
  find('.retry', line).hidden = true;
}

function enter(upload, state, problem = '') {
  upload.state = state;
  Object.assign(find('.bad', upload.line), { textContent: problem, hidden: !problem });
  find('.retry', upload.line).hidden = state !== 'failed';
  find('.cancel', upload.line).hidden = state === 'done';
  showShare(upload, Number(state === 'done'));
}

function showShare(upload, share) {
  upload.share = share;
  const percent = share.toLocaleString(document.documentElement.lang, { style: 'percent' });
  find('.num', upload.line).textContent = share ? percent : '';
}

function showTotal() {
  const sum = (bytesOf) => uploads.reduce((total, upload) => total + bytesOf(upload), 0);
  const [sent, all] = [sum(({ file, share }) => file.size * share), sum(({ file }) => file.size)];
  find('progress', tray).value = sent / all || 0;
}

function send(upload) {
  const [{ call, file }, body] = [upload, new FormData()];
  body.append('encoded-file', file, encodeURIComponent(file.name));
  enter(upload, 'running');
  call.open('POST', form.action);
  call.setRequestHeader('prefer', 'return=minimal');
  call.responseType = 'document';
  // An empty answer would be parsed as XML, whose error page violates the security policy.
  call.overrideMimeType('text/html');
  call.upload.onprogress = ({ loaded, total }) => {
    showShare(upload, loaded / total);
    showTotal();
  };
  call.onload = call.onerror = () => {
    const refusal = call.response && (find('main > p', call.response) ?? find('h1', call.response));
    if (call.status === 204) enter(upload, 'done');
    else enter(upload, 'failed', refusal?.textContent || tray.dataset.interrupted);
    advance();
  };
  call.send(body);
}

function advance() {
  const free = RUNNING_MAX - inState('running').length;
  inState('queued').slice(0, free).forEach(send);
  const done = inState('done').length;
  tray.hidden = uploads.length === 0;
  find('[role=status]', tray).textContent = tray.dataset.progress.replace(
    '{0}',
    `${done} / ${uploads.length}`,
  );
  showTotal();
  receipt.abort();
  if (done > 0 && done === uploads.length) showReceipt();
}

/** Replaces everything above the form with the server's page, which shows the new files. */
function showReceipt() {
  receipt.open('GET', `?sent=${uploads.length}`);
  receipt.responseType = 'document';
  receipt.onload = () => {
    if (receipt.status !== 200) return;
    const above = (page) => page.querySelectorAll('main > :has(~ .upload)');
    above(document).forEach((old) => old.remove());
    form.before(...above(receipt.response));
    find('header').replaceWith(find('header', receipt.response));
    for (const { line } of uploads.splice(0)) line.remove();
    advance();
  };
  receipt.send();
}

function takeOverForm() {
  const input = find('input', form);
  find('button', form).hidden = true;
  find('label', form).className = 'btn';
  find('.drop', form).hidden = false;
  input.required = false;
  input.onchange = () => {
    for (const file of input.files) add(file);
    input.value = '';
    advance();
  };
  document.ondragover = (event) => {
    if (event.dataTransfer.types.includes('Files')) event.preventDefault();
  };
  document.ondrop = (event) => {
    event.preventDefault();
    for (const item of event.dataTransfer.items)
      if (item.kind === 'file') add(item.getAsFile(), item.webkitGetAsEntry()?.isDirectory);
    advance();
  };
  // A picture of the page itself must not be uploaded by a slip of the mouse.
  document.ondragstart = (event) => event.preventDefault();
  onbeforeunload = (event) => {
    if (inState('queued', 'running').length > 0) event.preventDefault();
  };
}

/** Returns the action that moves the focus, if the key is meant for the listing. */
function move(key) {
  const items = [...document.querySelectorAll('a.item')];
  const from = items.indexOf(document.activeElement);
  const perLine = items.filter(
    (item) => item.getBoundingClientRect().top === items[0].getBoundingClientRect().top,
  ).length;
  const [down, all] = [from < 0 ? 1 : perLine, items.length];
  const steps = { ArrowUp: -down, ArrowDown: down, ArrowLeft: -1, ArrowRight: 1 };
  const step = { ...steps, Home: -all, End: all }[key];
  return step && all && (() => items[Math.max(0, Math.min(from + step, all - 1))].focus());
}

function actionOf(key) {
  if (key === '?') return () => keys.toggleAttribute('open');
  const focused = document.activeElement.closest('tr, li');
  const control = {
    ArrowLeft: find('[rel=prev]'),
    ArrowRight: find('[rel=next]'),
    Backspace: find('.trail a:last-of-type'),
    v: find('.layouts a:not([aria-current])'),
    d: focused ? find('td .btn-icon', focused) : find('header .btn'),
    u: find('.upload input'),
  }[key];
  return control ? () => control.click() : move(key);
}

document.onkeydown = (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.target.closest('video, audio'))
    return;
  const action = event.repeat ? move(event.key) : actionOf(event.key);
  if (!action) return;
  event.preventDefault();
  action();
};

keys.hidden = false;
if (form) takeOverForm();
