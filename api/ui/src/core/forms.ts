// Converts between the values of form fields and those of the API, whose times are Unix seconds.

import { get, pause, query } from './api';

const TYPING_PAUSE_MS = 200;

export const nowSeconds = () => Math.floor(Date.now() / 1000);

/** Returns the local day of a time as a date field shows it, or an empty text for 0. */
export const dayOf = (seconds: number | string = 0) =>
  Number(seconds) ? new Date(Number(seconds) * 1000).toLocaleDateString('sv') : '';

/** These two keep the stored time if its day was not changed, and return 0 for no day. */
export const startOfDay = (day: string, stored = '0') => timeOn(day, '00:00:00', stored);
export const endOfDay = (day: string, stored = '0') => timeOn(day, '23:59:59', stored);

/** Returns the last local day that is over by a time. Not every day has 24 hours. */
export const lastDayBy = (seconds: number) => dayOf(startOfDay(dayOf(seconds)) - 1);

function timeOn(day: string, time: string, stored: string) {
  if (day === dayOf(stored)) return Number(stored);
  return day ? new Date(`${day}T${time}`).getTime() / 1000 : 0;
}

/** Draws characters from an alphabet whose length is a power of two. */
const draw = (alphabet: string, pattern: string) =>
  pattern.replace(
    /x/g,
    () => alphabet[crypto.getRandomValues(new Uint8Array(1))[0] % alphabet.length],
  );

export const randomPassword = () => draw('abcdefghijkmnpqrstuvwxyz23456789', 'xxxxx-xxxxx-xxxxx');
export const randomUuid = () => draw('0123456789abcdef', 'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx');

/** Returns the list with the value added if it was missing, and removed otherwise. */
export const toggled = <T>(list: T[], value: T) =>
  list.includes(value) ? list.filter((other) => other !== value) : [...list, value];

/** A value as a form first showed it, as it was edited there, and as it is stored now. */
interface Versions<T> {
  shown: T;
  edited: T;
  latest: T;
}

/** Takes from a form only the fields that were edited, as others may have changed the rest. */
export const mergedFields = <T extends object>({ shown, edited, latest }: Versions<T>): T => ({
  ...latest,
  ...Object.fromEntries(Object.entries(edited).filter(([key, it]) => it !== shown[key as keyof T])),
});

/** Applies to the latest list only the additions and removals that were made in a form. */
export function mergedList<T>(lists: Versions<T[]>, keyOf: (item: T) => string = String) {
  const [shown, edited, latest] = [lists.shown, lists.edited, lists.latest].map((list) => {
    const keys = new Set(list.map(keyOf));
    return (item: T) => keys.has(keyOf(item));
  });
  return [
    ...lists.latest.filter((item) => edited(item) || !shown(item)),
    ...lists.edited.filter((item) => !shown(item) && !latest(item)),
  ];
}

/** Sends a query once typing pauses. It reads `body` at once, so a resource depends on all of it. */
export async function debounced<T>(path: string, body: object | undefined, signal: AbortSignal) {
  const text = JSON.stringify(body);
  await pause(TYPING_PAUSE_MS);
  signal.throwIfAborted();
  return body ? query<T>(path, text, { signal }) : get<T>(path, { signal });
}

/** Returns a text by which a form's values are compared. An emptied field equals an absent one. */
export const fingerprintOf = (values: unknown) =>
  JSON.stringify(values, (_, value: unknown) => value || undefined);
