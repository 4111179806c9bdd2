<!-- The values that an item has in the organisation's own fields. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { openDialog } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import { session } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import { userPath, type User } from '../../people/contacts';
  import Icon from '../../ui/Icon.svelte';
  import Problem from '../../ui/Problem.svelte';
  import type { Item } from '../item';
  import { listFields, mayEdit, type FieldDefinition } from './definitions';
  import FieldsDialog from './FieldsDialog.svelte';
  import { textOf, wordsOf } from './values';

  interface Props {
    item: Item;
    canEdit: boolean;
    onedited: () => void;
  }
  let { item, canEdit, onedited }: Props = $props();

  const defined = liveResource(listFields);
  const fields = $derived(defined.value?.filter(({ isHidden }) => !isHidden) ?? []);
  const mayHaveRights = $derived(canEdit && fields.length > 0);
  const account = resource(async (signal) =>
    mayHaveRights ? get<User>(userPath(session.user.login), { signal }) : undefined,
  );
  const editable = $derived(
    fields.filter((field) => account.value && mayEdit(field, account.value)),
  );
  const rows = $derived(
    fields
      .map((field) => ({ field, text: textOf(field, item.notes?.[field.name]) }))
      .filter(({ text }) => text),
  );

  const leadsToSearch = ({ stored, type }: FieldDefinition) =>
    stored.Indexable && !['textarea', 'json'].includes(type);
</script>

<Problem error={defined.error} retry={defined.refresh} />
{#if rows.length}
  <section aria-label={t`Fields`}>
    <dl class="facts">
      {#each rows as { field, text } (field.name)}
        <dt><bdi>{field.label}</bdi></dt>
        <dd>
          {#if leadsToSearch(field)}
            <a class="textlink" href="/search?{new URLSearchParams({ [field.name]: text })}">
              <bdi>{wordsOf(field, text)}</bdi>
            </a>
          {:else}<bdi class="lines">{wordsOf(field, text)}</bdi>{/if}
        </dd>
      {/each}
    </dl>
  </section>
{/if}
{#if editable.length}
  <div>
    <button
      class="btn btn-s"
      onclick={() => openDialog(FieldsDialog, { item, fields: editable }, onedited)}
    >
      <Icon small name="edit" />{t`Edit fields`}
    </button>
  </div>
{/if}

<style>
  .facts {
    grid-template-columns: fit-content(45%) minmax(0, 1fr);
    row-gap: 10px;
    overflow-wrap: anywhere;
  }
  .lines {
    white-space: pre-wrap;
  }
</style>
