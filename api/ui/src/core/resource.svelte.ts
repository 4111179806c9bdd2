import { untrack } from 'svelte';

/** A value from the server. A failure keeps the last known value. */
export interface Resource<T> {
  readonly value: T | undefined;
  readonly error: unknown;
  readonly loading: boolean;
  refresh: () => Promise<void>;
}

/** Loads a value while the component lives, and again when state that `load` reads changes. */
export function resource<T>(
  load: (signal: AbortSignal) => Promise<T>,
  { everyMs = 0 } = {},
): Resource<T> {
  let value = $state.raw<T>();
  let error = $state.raw<unknown>();
  let loading = $state(true);
  let running: AbortController | undefined;
  let isMounted = false;

  async function run() {
    if (!isMounted) return;
    running?.abort();
    const { signal } = (running = new AbortController());
    loading = true;
    try {
      const loaded = await load(signal);
      if (!signal.aborted) [value, error] = [loaded, undefined];
    } catch (failure) {
      if (!signal.aborted) error = failure;
    }
    if (!signal.aborted) loading = false;
  }

  $effect(() => {
    isMounted = true;
    void run();
    const timer = everyMs && setInterval(() => loading || document.hidden || run(), everyMs);
    return () => {
      isMounted = false;
      clearInterval(timer);
      running?.abort();
    };
  });

  return {
    get value() {
      return value;
    },
    get error() {
      return error;
    },
    get loading() {
      return loading;
    },
    refresh: () => untrack(run),
  };
}
