<!-- Cells and links in a hand-over, each with the reason why it stops working, if it does. -->
<script lang="ts">
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';

  let { label, shares }: { label: string; shares: Schema<'skepReportedShare'>[] } = $props();

  const REASONS: Record<Schema<'skepShareEnding'>, string> = {
    no_heir: t`Nobody takes it over, so it is deleted.`,
    link: t`The former owner knows its address.`,
    expired: t`It had already expired.`,
    external_owner: t`The former owner is an external contact.`,
    owner_no_access: t`The former owner had lost access to one of its items.`,
    heir_no_access: t`The new owner can’t open one of its items.`,
    restricted: t`The former owner had a block or less access there, so others would gain access.`,
    policy: t`A security policy might allow more with the new owner.`,
    strayed: t`One of its items is, or has been, outside the former owner’s files.`,
    heir_strayed: t`The new owner shared an item that was later moved into these files.`,
  };
</script>

<ul class="people" aria-label={label}>
  {#each shares as { Uuid, Kind, Label, Reason, Why } (Uuid)}
    <li>
      <Icon name={Kind} />
      <span class="grow anywhere">
        <bdi>{Label}</bdi>
        <span class="detail">
          {Kind === 'cell' ? t`Cell` : t`Public link`}
          {#if Reason}· {REASONS[Reason] ?? Why}{/if}
        </span>
      </span>
    </li>
  {/each}
</ul>

<style>
  li {
    padding-block: var(--s1);
  }
</style>
