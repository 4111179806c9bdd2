import { encodePath } from './api';

/** The addresses that the server answers itself. */
const SERVED = /^\/(a|n|dav|web|public|login|user|oidc|oauth2|metrics|openapi\.json)(\/|$)/;

class Route {
  path = $state(location.pathname);
  search = $state(location.search);
  parts = $derived(this.path.split('/').filter(Boolean).map(decoded));
  query = $derived(new URLSearchParams(this.search));
  /** The parts of the path before this one. */
  earlierParts: string[] = [];
  /** True if Back or Forward has led to this path. */
  isRevisited = false;
  /** This is set while the screen has something unsaved. It returns false to stay. */
  askToLeave?: () => Promise<boolean>;
}

export const route = new Route();

function decoded(part: string) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function update(event?: PopStateEvent) {
  if (route.path !== location.pathname) {
    route.earlierParts = route.parts;
    route.isRevisited = !!event;
  }
  route.path = location.pathname;
  route.search = location.search;
}

/** Runs `go` at once, unless it would drop something unsaved. Then the person decides. */
function leaveFor(url: string, go: () => void, stay?: () => void) {
  if (!route.askToLeave || new URL(url, location.href).pathname === route.path) return go();
  void route.askToLeave().then((agrees) => (agrees ? go() : stay?.()));
}

// Back and Forward cannot be prevented, so staying puts the address back.
addEventListener('popstate', (event) =>
  leaveFor(
    location.href,
    () => update(event),
    () => history.pushState(null, '', route.path + route.search),
  ),
);

export function navigate(url: string, { replace = false } = {}) {
  leaveFor(url, () => {
    // An entry with a state stands for something that Back closes, which the new address ends too.
    history[replace || history.state ? 'replaceState' : 'pushState'](null, '', url);
    update();
  });
}

/** Follows a plain click on a link without loading the page again. */
export function followLink(event: MouseEvent) {
  const link = (event.target as Element).closest('a');
  const isPlain = !(event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey);
  if (!link || !isPlain || link.target || link.download || link.hash) return;
  if (link.origin !== location.origin || SERVED.test(link.pathname)) return;
  event.preventDefault();
  navigate(link.href, { replace: link.href === location.href });
}

export const folderUrl = (path: string, at = '') =>
  `/f/${encodePath(path)}${at && `?at=${encodeURIComponent(at)}`}`;

/** Returns the address of an item's folder, with the item selected. */
export function itemUrl(path: string, at = '') {
  const cut = path.lastIndexOf('/');
  if (cut < 0) return folderUrl(path, at);
  const name = encodeURIComponent(path.slice(cut + 1));
  return `${folderUrl(path.slice(0, cut), at)}${at ? '&' : '?'}item=${name}`;
}
