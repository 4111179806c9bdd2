// Dialogs, the menu and the toast. `shell/Overlays.svelte` draws them.

import type { Component } from 'svelte';
import { isRightToLeft, t } from '../language/language';
import Confirm from '../ui/Confirm.svelte';
import Failed from '../ui/Failed.svelte';

export interface MenuEntry {
  label: string;
  icon: string;
  keys?: string;
  danger?: boolean;
  run(): unknown;
}

export interface OpenMenu {
  label: string;
  groups: MenuEntry[][];
  x: number;
  y: number;
}

class Overlays {
  dialogs = $state.raw<{ View: Component<any>; props: object }[]>([]);
  menu = $state.raw<OpenMenu>();
  toast = $state.raw<{ text: string; undo?: () => unknown }>();
}

export const overlays = new Overlays();
let toastTimer: number;

export function toast(text: string, undo?: () => unknown) {
  overlays.toast = { text, undo };
  clearTimeout(toastTimer);
  toastTimer = window.setTimeout(hideToast, undo ? 10_000 : 4000);
}

function hideToast() {
  const isInUse = document.querySelector('.toast:is(:hover, :focus-within)');
  if (isInUse) toastTimer = window.setTimeout(hideToast, 1000);
  else overlays.toast = undefined;
}

export function openDialog<Props extends Record<string, any>>(
  View: Component<Props>,
  props: Omit<Props, 'onclose'>,
  onClosed?: () => void,
) {
  const dialog = { View, props: { ...props, onclose } };
  function onclose() {
    overlays.dialogs = overlays.dialogs.filter((other) => other !== dialog);
    onClosed?.();
  }
  overlays.dialogs = [...overlays.dialogs, dialog];
}

export function confirm(question: {
  title: string;
  text: string;
  action: string;
  danger?: boolean;
}) {
  return new Promise<boolean>((resolve) =>
    openDialog(Confirm, { ...question, onsubmit: () => resolve(true) }, () => resolve(false)),
  );
}

/** Runs an action that has no place of its own for an error. */
export async function report(title: string, action: () => unknown) {
  try {
    await action();
  } catch (error) {
    openDialog(Failed, { title, error });
  }
}

/** Opens a menu at the pointer after a right click or a drop, and otherwise below `anchor`. */
export function openMenu(
  event: Event,
  label: string,
  groups: MenuEntry[][],
  anchor = event.currentTarget as Element,
) {
  event.preventDefault();
  const { left, right, bottom } = anchor.getBoundingClientRect();
  const { x, y } = ['contextmenu', 'drop'].includes(event.type)
    ? (event as MouseEvent)
    : { x: isRightToLeft ? right : left, y: bottom + 4 };
  overlays.menu = { label, groups: groups.filter((group) => group.length), x, y };
}

export async function copyText(text: string, said = t`Copied`) {
  try {
    await navigator.clipboard.writeText(text);
    toast(said);
  } catch {
    // Plain HTTP has no clipboard.
    prompt(t`Copy this text:`, text);
  }
}

export const copyPrivateLink = (url: string) =>
  copyText(url, t`Copied. It opens only for people who have access.`);

/** Returns true if a key is meant for a field, a dialog or a menu, and so is no shortcut. */
export const isTyping = (event: KeyboardEvent) =>
  event.defaultPrevented ||
  !!document.querySelector('dialog:modal') ||
  !!(event.target as Element).closest('input:not(.tick), textarea, select, dialog, [role=menu]');
