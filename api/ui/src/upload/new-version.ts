import { confirm } from '../core/overlays.svelte';
import { extensionOf, parentOf, type Item } from '../files/item';
import { t } from '../language/language';
import { chooseFiles } from './choose';
import { Destination } from './destination';
import { uploads } from './queue.svelte';

export const chooseNewVersion = (item: Item) =>
  chooseFiles(([file]) => void uploadNewVersion(item, file), 'file');

/** Keeps the item's name. If somebody else has changed it meanwhile, the tray asks what to do. */
export async function uploadNewVersion(item: Item, file: File) {
  const question = {
    title: t`Upload a new version`,
    text: t`${file.name} seems to be another kind of file than ${item.name}, whose name stays.`,
    action: t`Upload`,
  };
  if (extensionOf(file) === extensionOf(item) || (await confirm(question)))
    uploads.add(file, new Destination(parentOf(item.path)), item.name, { replaces: item.etag });
}
