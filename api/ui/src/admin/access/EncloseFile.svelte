<!-- Restricts a single file by moving it into a new folder that has the rule. -->
<script lang="ts">
  import { ApiError, get, post, put } from '../../core/api';
  import { changed } from '../../core/changes.svelte';
  import type { Schema } from '../../core/schema';
  import { itemOfNode, parentOf, splitName, type Item, type TreeNode } from '../../files/item';
  import { ifMissing, stat } from '../../files/listing';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Dialog from '../../ui/Dialog.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { send, type Call } from '../calls';
  import { closingRule, closingText, groupOf } from './closed-paths';
  import type { Workspace } from './workspaces';

  interface Props {
    workspace: Workspace;
    file: Item;
    /** The body of `PUT /a/acl`, without its entry. */
    row: { RoleID: string; WorkspaceID: string };
    /** The calls that store the policy which `row` names. */
    storing: Call[];
    isBlock: boolean;
    onmoved: () => void;
    onclose: () => void;
  }
  let { workspace, file, row, storing, isBlock, onmoved, onclose }: Props = $props();

  const suggestion = () => t`${splitName(file).stem} (closed)`;
  let name = $state(suggestion());
  let closesPath = $state(false);
  /** The call that closes the old path. It is left if everything before it has succeeded. */
  let closing: object | undefined;
  let isMoved = $state(false);

  const batch = async (step: object) =>
    (await post<{ Nodes: TreeNode[] }>('/a/tree/batch', { Operations: [step] })).Nodes[0];

  async function closingGroup() {
    const found = await get<Schema<'ItemPath'>>(`/a/skep/path/${file.id}`);
    const place = { role: row.RoleID, path: file.path, datasourcePath: found.DatasourcePath! };
    return groupOf(workspace, closingRule(workspace, place));
  }

  /** The rule comes first, so the file is never in the new folder while that is open. */
  async function moveInto(folder: Item) {
    await put('/a/acl', { ...row, NodeID: folder.id });
    if (!(await stat(folder.path).catch(ifMissing))) return false;
    const Target = `${folder.path}/${file.name}`;
    const pins = { Uuid: file.id, TargetFolderUuid: folder.id };
    await batch({ Type: 'MOVE', Path: file.path, Target, ...pins });
    return true;
  }

  async function discard({ id, path, etag }: Item) {
    await post('/a/acl/bulk/delete', { RoleID: row.RoleID, NodeID: id });
    await batch({ Type: 'DELETE', Path: path, Uuid: id, IfMatch: etag, RemovePermanently: true });
  }

  async function enclose() {
    closing = closesPath ? await closingGroup() : undefined;
    await send(storing);
    const Path = `${parentOf(file.path)}/${name}`;
    const folder = itemOfNode(await batch({ Type: 'CREATE_FOLDER', Path }));
    isMoved = await moveInto(folder).catch(async (error) => {
      // After any other failure the file may have moved, so its folder must stay closed.
      if (error instanceof ApiError && error.status >= 400 && error.status < 500)
        await discard(folder).catch(() => {});
      throw error;
    });
    if (isMoved) return;
    await discard(folder);
    throw new Error(
      t`This would close the folder to you too. Move the file into a new folder yourself, and then set the access to that folder.`,
    );
  }

  async function onsubmit() {
    try {
      if (!isMoved) await enclose();
      if (closing) await put('/a/policy', closing);
    } finally {
      changed();
    }
    onmoved();
  }
</script>

<Dialog
  title={t`Move into a closed folder`}
  subtitle={file.path}
  action={isMoved ? t`Close path` : t`Move file`}
  finished={isMoved}
  {onsubmit}
  {onclose}
>
  <p>
    {t`The new folder gets this access, and so does every copy that programs write into it. The file keeps its versions and links.`}
  </p>
  <TextField
    label={t`Name of the new folder`}
    required
    pattern="[^\/]+"
    disabled={isMoved}
    bind:value={name}
  />
  {#if isBlock}<Checkbox
      label={t`Also close this path`}
      hint={`${t`Otherwise, a file that is saved under the old path later is open.`} ${closingText(workspace)}`}
      disabled={isMoved}
      bind:checked={closesPath}
    />{/if}
</Dialog>
