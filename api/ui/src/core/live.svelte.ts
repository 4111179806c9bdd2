// WebSockets that reconnect through any node.

import { backoffMs } from './api';
import { currentNode, leaveNode } from './nodes.svelte';
import { session, tokenListeners } from './session.svelte';

/** Receives parsed JSON, whose form depends on its `@type`. */
type Listener = (message: any) => void;

interface SocketHandlers {
  onOpen?(send: (message: unknown) => boolean): void;
  onMessage: Listener;
  onClose?(): void;
}

const STABLE_MS = 5000;
const POLL_MS = 30_000;
const listeners = new Set<Listener>();

export const live = $state({ connected: false });

/** Listens to `/ws/event`. The page adds `{"@type": "resync"}` when events may have been missed. */
export function onEvent(listener: Listener) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

export const announce: Listener = (message) => listeners.forEach((listener) => listener(message));

export function followEvents() {
  const resync = () => announce({ '@type': 'resync' });
  // The server does not confirm a subscription, so give it a moment to begin.
  const resyncSoon = () => setTimeout(resync, 500);
  openSocket('/ws/event', {
    onOpen() {
      live.connected = true;
      resyncSoon();
    },
    onMessage: announce,
    onClose: () => (live.connected = false),
  });
  tokenListeners.add(resyncSoon);
  addEventListener('focus', resync);
  setInterval(() => document.hidden || resync(), POLL_MS);
}

export function openSocket(path: string, handlers: SocketHandlers) {
  let socket: WebSocket;
  let origin: string;
  let timer: number | undefined;
  let [retry, startedAt] = [0, 0];

  function send(message: unknown) {
    if (socket.readyState !== WebSocket.OPEN) return false;
    socket.send(JSON.stringify(message));
    return true;
  }

  const subscribe = () => send({ '@type': 'subscribe', jwt: session.token });

  function connect() {
    [origin, startedAt, timer] = [currentNode(), Date.now(), undefined];
    socket = new WebSocket(origin.replace('http', 'ws') + path);
    socket.onopen = () => subscribe() && handlers.onOpen?.(send);
    socket.onmessage = (event) => handlers.onMessage(JSON.parse(event.data));
    socket.onclose = (event) => {
      if (!event.wasClean) void leaveNode(origin);
      reconnect();
    };
  }

  function disconnect() {
    clearTimeout(timer);
    socket.onclose = socket.onmessage = null;
    socket.close();
  }

  function reconnect() {
    disconnect();
    if (Date.now() - startedAt > STABLE_MS) retry = 0;
    timer = window.setTimeout(connect, backoffMs(retry++));
    handlers.onClose?.();
  }

  connect();
  tokenListeners.add(subscribe);
  // A socket to a frozen node stays open, so it follows the requests to their node.
  const watch = setInterval(() => !timer && origin !== currentNode() && reconnect(), 1000);
  return {
    send,
    close() {
      clearInterval(watch);
      tokenListeners.delete(subscribe);
      disconnect();
    },
  };
}
