<script lang="ts">
  import { formatWhen, plural } from '../core/format';
  import { debounced } from '../core/forms';
  import { resource } from '../core/resource.svelte';
  import { navigate } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { labelOf } from '../files/item';
  import { t } from '../language/language';
  import { displayNameOf, visitorOf } from '../people/names.svelte';
  import Avatar from '../ui/Avatar.svelte';
  import Chip from '../ui/Chip.svelte';
  import Field from '../ui/Field.svelte';
  import Icon from '../ui/Icon.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import SelectField from '../ui/SelectField.svelte';
  import { undoUrl, withoutEmpty, type UndoChoice } from './address';
  import { meansOf, nameOf } from './authors';
  import UndoPreview from './UndoPreview.svelte';

  let { choice }: { choice: UndoChoice } = $props();

  const AGO_HOURS = { [t`An hour ago`]: 1, [t`A day ago`]: 24, [t`Three days ago`]: 72 };
  const ago = (hours: number) => new Date(Date.now() - hours * 3_600_000).toISOString();
  const anHourAgo = ago(1);
  const { path, by, link, credential = '' } = $derived(choice);
  const since = $derived(choice.since && Date.parse(choice.since) ? choice.since : anHourAgo);
  const change = (part: UndoChoice) =>
    navigate(undoUrl({ ...choice, since, ...part }), { replace: true });

  function typed({ value, validity }: HTMLInputElement) {
    if (validity.valid) change({ since: new Date(value).toISOString() });
  }

  const authors = resource((signal) =>
    debounced<Schema<'UndoAuthors'>>(
      `/a/skep/undo/authors?${withoutEmpty({ Since: since, Path: path, By: by })}`,
      undefined,
      signal,
    ),
  );
  const rows = $derived(
    authors.value?.Authors.filter((row) => (link ? row.Link === link : row.By === by)) ?? [],
  );
  const options = $derived({
    [credential]: t`The chosen device or token`,
    '': t`All devices and tokens`,
    ...Object.fromEntries(rows.map((row) => [row.Credential, meansOf(row)])),
  });
</script>

<p class="soft">{t`Take back what one person, device or link did. Everybody else’s work stays.`}</p>
{#if path || by || link}
  <div class="line wrap">
    {#if by || link}<Chip
        icon={by ? 'person' : 'globe'}
        label={by ? displayNameOf(by) : visitorOf(rows[0]?.Label)}
        onremove={() => navigate(undoUrl({ path, since }))}
      />{/if}
    {#if path}<Chip
        icon="folder"
        label={labelOf(path)}
        onremove={() => change({ path: '' })}
      />{/if}
  </div>
{/if}
<div class="line wrap period">
  <Field label={t`Changes since`}>
    <input
      class="input"
      type="datetime-local"
      step="1"
      min="2000-01-01T00:00"
      max="9999-01-01T00:00"
      required
      value={new Date(since).toLocaleString('sv').replace(' ', 'T')}
      onchange={({ currentTarget }) => typed(currentTarget)}
    />
  </Field>
  <div class="line wrap">
    {#each Object.entries(AGO_HOURS) as [label, hours] (label)}
      <button class="btn" onclick={() => change({ since: ago(hours) })}>{label}</button>
    {/each}
  </div>
</div>
{#if by || link}
  {#if Object.keys(options).length > 1}<SelectField
      label={t`Device or token`}
      {options}
      bind:value={() => credential, (credential) => change({ credential })}
    />{/if}
  <UndoPreview
    choice={{ ...choice, since }}
    authors={rows.filter((row) => !credential || row.Credential === credential)}
    onrevoked={authors.refresh}
  />
{:else}
  <h2>{t`Whose changes?`}</h2>
  <Loaded resource={authors}>
    {#snippet children({ Authors, Complete }: Schema<'UndoAuthors'>)}
      <ul class="people">
        {#each Authors as row (row.By + row.Link + row.Credential)}
          <li>
            <a
              class="line grow"
              href={undoUrl({
                path,
                since,
                by: row.By,
                link: row.Link,
                credential: row.Credential,
              })}
            >
              <Avatar name={nameOf(row) || '?'} size="m" />
              <span class="grow anywhere">
                <b class="strong">{nameOf(row)}</b><span class="detail">{meansOf(row)}</span>
              </span>
              <span class="amount">
                {plural(row.Changes, 'change')}
                <span class="detail">{formatWhen(Date.parse(row.LastAt) / 1000)}</span>
              </span>
              <Icon name="right" small />
            </a>
          </li>
        {:else}
          {#if Complete}<li class="soft">
              {t`There is nothing to undo. Try an earlier time.`}
            </li>{/if}
        {/each}
      </ul>
      {#if !Complete}<p class="small soft">
          {t`This list covers only the newest changes. A preview covers all.`}
        </p>{/if}
    {/snippet}
  </Loaded>
{/if}

<style>
  .period {
    align-items: end;
  }
  a {
    gap: var(--s3);
    padding: var(--s2);
    border-radius: var(--radius-2);
  }
  a:hover {
    background: var(--hover);
  }
  .amount {
    text-align: end;
  }
</style>
