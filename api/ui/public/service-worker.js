// Keeps the page's HTML, so that a reload can find another node when this one has failed. The
// scripts come from the browser's own cache. Nothing about a user is ever stored here.

const SHELL = '/f';
const SCREENS = /^\/(f|cells|bin|favourites|recent|search|links|contacts|activity|me|admin)(\/|$)/;

self.addEventListener('install', (event) => event.waitUntil(load(SHELL)));

self.addEventListener('fetch', (event) => {
  const { request } = event;
  if (request.mode === 'navigate' && SCREENS.test(new URL(request.url).pathname)) {
    event.respondWith(load(request).catch(() => caches.match(SHELL)));
  }
});

async function load(request) {
  const response = await fetch(request);
  if (response.ok) {
    const copy = response.clone();
    caches.open('shell').then((cache) => cache.put(SHELL, copy));
  }
  return response;
}
