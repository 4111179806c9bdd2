// Remembers small values in the browser. They are never secret, and the page works without them.

export function recall<T>(key: string, fallback: T): T {
  try {
    return JSON.parse(localStorage.getItem(`skep.${key}`) ?? 'null') ?? fallback;
  } catch {
    return fallback;
  }
}

export function remember(key: string, value: unknown) {
  try {
    localStorage.setItem(`skep.${key}`, JSON.stringify(value));
  } catch {
    // The storage is full or turned off.
  }
}
