// Dropping the page's own items, or files from the computer, on a folder, and dragging a file out.

import { encodePath } from '../core/api';
import { openMenu, report, type MenuEntry } from '../core/overlays.svelte';
import { workspaceOf } from '../core/session.svelte';
import { t } from '../language/language';
import { askToAdd } from '../sharing/adding';
import { takeDropped, uploadDropped } from '../upload/choose';
import { canPutInCell, isWithin, labelOf, parentOf, pathInTime, type Item } from './item';
import { list } from './listing';
import { copy, move, targetAt } from './transfer';
import { choicesForFiles, choicesForItems, uploadNamesakes } from './top-drop';

const ITEMS = 'application/x-skep-items';
const LINGER_MS = 600;
let dragged: Item[] = [];

export function startDrag(event: DragEvent, items: Item[]) {
  dragged = items;
  event.dataTransfer!.setData(ITEMS, String(items.length));
  event.dataTransfer!.effectAllowed = 'copyMove';
  if (items.length === 1 && !items[0].isFolder)
    event.dataTransfer!.setData('DownloadURL', downloadOf(items[0]));
  addEventListener('dragend', () => (dragged = []), { once: true });
}

/**
 * Describes the download that Chromium starts if the file is dropped outside the browser. A drag
 * cannot wait for a signed address, so this one relies on the cookie, and contains no secret.
 */
function downloadOf(item: Item) {
  const url = `${location.origin}/web/file/${encodePath(pathInTime(item))}`;
  return `application/octet-stream:${item.name.replaceAll(':', '_')}:${url}`;
}

function accepts({ dataTransfer }: DragEvent, folder: string) {
  if (!workspaceOf(folder)?.canEdit && !canJoin(dragged, folder)) return false;
  if (!dataTransfer!.types.includes(ITEMS)) return dataTransfer!.types.includes('Files');
  return (
    dragged.length > 0 &&
    dragged.every(({ path, at }) => at || !(isWithin(folder, path) || parentOf(path) === folder))
  );
}

/** Returns true if the items can become items of the cell at `folder`. */
const canJoin = (items: Item[], folder: string) =>
  !parentOf(folder) &&
  workspaceOf(folder)?.isMine &&
  items.length > 0 &&
  items.every((item) => canPutInCell(item) && !isWithin(item.path, folder));

async function drop(event: DragEvent, folder: string, id?: string) {
  const [items, data, cell] = [dragged, event.dataTransfer!, workspaceOf(folder)];
  const files = data.types.includes(ITEMS) ? undefined : takeDropped(data);
  const top = parentOf(folder) ? undefined : await topLevelOf(folder);
  function offer(...groups: MenuEntry[][]) {
    if (!groups.flat().length)
      throw new Error(t`Only the owner of ${labelOf(folder)} can add items to it.`);
    openMenu(event, labelOf(folder), groups, document.body);
  }
  if (files) {
    if (!top) return uploadDropped(files, folder);
    const others = uploadNamesakes(top, files);
    return others.length && offer(choicesForFiles(top, others));
  }

  const add = canJoin(items, folder) && (() => askToAdd({ cell, items }));
  if (top) return add ? add() : offer(choicesForItems(top, items));
  const target = id ? { path: folder, id } : await targetAt(folder);
  if (event.ctrlKey || event.altKey || items[0].at) return copy(items, target);
  if (workspaceOf(items[0].path) === cell) return move(items, target);
  offer(add ? [{ label: t`Add to the cell`, icon: 'cell', run: add }] : [], [
    { label: t`Copy here`, icon: 'copy', run: () => copy(items, target) },
    { label: t`Move here`, icon: 'move', run: () => move(items, target) },
  ]);
}

/** Returns the listing of a workspace whose top is no folder. */
async function topLevelOf(slug: string) {
  const first = await list(slug, { range: { skip: 0, limit: 1 } }).catch(() => undefined);
  return first && !first.root ? list(slug) : undefined;
}

interface DropOptions {
  /** The id of the folder that the element shows. */
  id?: string;
  /** This runs when something is held over the element. */
  onLinger?: () => void;
}

/** Makes an element stand for a folder. */
export const dropTarget =
  (folder: string | undefined, { id, onLinger }: DropOptions = {}) =>
  (element: HTMLElement) => {
    if (!folder) return;
    let timer: number | undefined;
    function leave() {
      element.classList.remove('is-drop-target');
      clearTimeout(timer);
      timer = undefined;
    }
    element.ondragleave = leave;
    element.ondragover = (event) => {
      if (event.defaultPrevented || !accepts(event, folder)) return leave();
      event.preventDefault();
      element.classList.add('is-drop-target');
      if (onLinger) timer ??= window.setTimeout(onLinger, LINGER_MS);
    };
    element.ondrop = (event) => {
      leave();
      if (event.defaultPrevented || !accepts(event, folder)) return;
      event.preventDefault();
      void report(t`The items couldn't be dropped here`, () => drop(event, folder, id));
    };
    return () => {
      leave();
      element.ondragleave = element.ondragover = element.ondrop = null;
    };
  };
