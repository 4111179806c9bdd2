// Adds the readers, the upload tray, keyboard shortcuts and local formats to a public link's page.
//
// Invariants:
// - A file is sent again only if the visitor asks, because each copy is stored.
// - The script never leaves the page by itself, because a file can be dropped at any moment.

const RUNNING_MAX = 3;
const READER_WAIT_MS = 2000;
const READER_GIVE_UP_MS = 60_000;
/** Safari ends a composition before it reports the last key, which then has only this code. */
const COMPOSING_KEY_CODE = 229;

const find = (selector, within = document) => within.querySelector(selector);
const [form, tray, keys] = [find('.upload'), find('.tray'), find('.keys')];

/** The browser's first language, with its region if a later entry names one, as in the web page. */
const region = (() => {
  const [first] = navigator.languages;
  const tag = navigator.languages.find((other) => other.startsWith(`${first}-`)) ?? first;
  try {
    return Intl.DateTimeFormat.supportedLocalesOf(tag)[0] ?? document.documentElement.lang;
  } catch {
    return document.documentElement.lang;
  }
})();

/** Writes sizes and times for the visitor's region and time zone. */
function localise(page) {
  const sizes = new Intl.NumberFormat(region, { minimumFractionDigits: 1 });
  const times = new Intl.DateTimeFormat(region, { dateStyle: 'medium', timeStyle: 'short' });
  for (const size of page.querySelectorAll('data')) size.textContent = sizes.format(size.value);
  for (const time of page.querySelectorAll('time')) {
    time.title = time.textContent;
    time.textContent = times.format(new Date(time.dateTime));
  }
}

/** The uploads. Their `state` is `queued`, `running`, `failed` or `done`. */
let uploads = [];
const receipt = new XMLHttpRequest();
const inState = (...states) => uploads.filter(({ state }) => states.includes(state));

function add(file, path) {
  const line = find('template', tray).content.firstElementChild.cloneNode(true);
  const sender = find('#sender').value;
  const upload = { file, path, sender, line, share: 0, call: new XMLHttpRequest() };
  find('bdi', line).textContent = path;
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
  if (file instanceof File) return enter(upload, 'queued');
  enter(upload, 'failed', tray.dataset.unreadable);
  find('.retry', line).hidden = true;
}

/** Adds a dropped file, or all files below a dropped folder. */
async function addEntry(entry) {
  const path = entry.fullPath.slice(1);
  try {
    if (entry.isFile) return add(await new Promise((...settle) => entry.file(...settle)), path);
    const reader = entry.createReader();
    const read = () => new Promise((...settle) => reader.readEntries(...settle));
    let members = await read();
    if (members.length === 0) find('.skipped').hidden = false;
    for (; members.length > 0; members = await read()) await Promise.all(members.map(addEntry));
  } catch {
    add({ size: 0 }, path);
  }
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
  const percent = share.toLocaleString(region, { style: 'percent' });
  find('.num', upload.line).textContent = share ? percent : '';
}

function showTotal() {
  const sum = (bytesOf) => uploads.reduce((total, upload) => total + bytesOf(upload), 0);
  const [sent, all] = [sum(({ file, share }) => file.size * share), sum(({ file }) => file.size)];
  find('progress', tray).value = sent / all || 0;
}

function send(upload) {
  const [{ call, file, path, sender }, body] = [upload, new FormData()];
  body.append('sender', sender);
  body.append('encoded-path', file, encodeURIComponent(path));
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
    if (receipt.status !== 200 || inState('done').length < uploads.length) return;
    localise(receipt.response);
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
  find('button', form).hidden = true;
  find('.drop', form).hidden = false;
  form.onsubmit = (event) => event.preventDefault();
  for (const input of form.querySelectorAll('[type=file]')) {
    input.labels[0].classList.add('btn');
    input.onchange = () => {
      for (const file of input.files) add(file, file.webkitRelativePath || file.name);
      input.value = '';
      advance();
    };
  }
  document.ondragover = (event) => {
    if (event.dataTransfer.types.includes('Files')) event.preventDefault();
  };
  document.ondrop = async (event) => {
    event.preventDefault();
    const folders = [];
    for (const item of event.dataTransfer.items) {
      const [entry, file] = [item.webkitGetAsEntry(), item.getAsFile()];
      if (entry?.isDirectory) folders.push(entry);
      else if (file) add(file, file.name);
    }
    await Promise.all(folders.map(addEntry));
    advance();
  };
  // A picture of the page itself must not be uploaded by a slip of the mouse.
  document.ondragstart = (event) => event.preventDefault();
  onbeforeunload = (event) => {
    if (inState('queued', 'running').length > 0) event.preventDefault();
  };
}

/** Loads the readers. The basic preview stands in if they are slow, or never start. */
function startReader(frame) {
  const basic = find('.basic');
  basic.hidden = true;
  document.body.classList.add('reading');
  setTimeout(() => (basic.hidden = false), READER_WAIT_MS);
  const note = find('[data-loading]', basic);
  if (note) {
    const withoutReader = note.textContent;
    note.textContent = note.dataset.loading;
    setTimeout(() => (note.textContent = withoutReader), READER_GIVE_UP_MS);
  }
  frame.addEventListener('ready', () => {
    basic.remove();
    frame.hidden = false;
  });
  frame.contentWindow.location.replace(frame.dataset.src);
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
    u: find('#files'),
  }[key];
  return control ? () => control.click() : move(key);
}

document.onkeydown = (event) => {
  if (event.isComposing || event.keyCode === COMPOSING_KEY_CODE) return;
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target.closest('video, audio, #sender')) return;
  const action = event.repeat ? move(event.key) : actionOf(event.key);
  if (!action) return;
  event.preventDefault();
  action();
};

localise(document);
keys.hidden = false;
if (form) takeOverForm();
document.querySelectorAll('.reader').forEach(startReader);
