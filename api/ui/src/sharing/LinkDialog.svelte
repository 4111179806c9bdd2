<!-- Creates a public link to an item, or edits one. It stays open to show the new address. -->
<script lang="ts">
  import { get, messageOf, put } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { formatDate, formatList } from '../core/format';
  import {
    dayOf,
    endOfDay,
    lastDayBy,
    mergedFields,
    mergedList,
    nowSeconds,
    randomPassword,
    startOfDay,
  } from '../core/forms';
  import { resource } from '../core/resource.svelte';
  import type { Schema } from '../core/schema';
  import { itemOfNode, type Item } from '../files/item';
  import { t } from '../language/language';
  import Checkbox from '../ui/Checkbox.svelte';
  import Checkboxes from '../ui/Checkboxes.svelte';
  import Dialog from '../ui/Dialog.svelte';
  import Field from '../ui/Field.svelte';
  import Fold from '../ui/Fold.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import SelectField from '../ui/SelectField.svelte';
  import TextField from '../ui/TextField.svelte';
  import { turnOff } from './ending';
  import { refuseIfOver } from './expiry';
  import LinkAddress from './LinkAddress.svelte';
  import OtherAccess from './OtherAccess.svelte';
  import { downloadsOf, lastName, reread, verbsOf, type Link } from './shares';

  const DAY_SECONDS = 86_400;
  let { item, link: stored, onclose }: { item?: Item; link?: Link; onclose: () => void } = $props();

  const items = item ? [item] : (stored?.RootNodes.map(itemOfNode) ?? []);
  const isFolder = item?.isFolder ?? stored?.RootNodes[0]?.Type === 'COLLECTION';
  const name = item?.name ?? (lastName(stored?.RootNodes[0]?.Path ?? '') || stored?.Label);
  const [canManage, canEdit] = [stored?.CanManage ?? true, stored?.CanEdit ?? true];
  const VERBS: Record<string, string> = {
    Preview: t`View`,
    Download: t`Download`,
    ...(isFolder && { Upload: t`Upload` }),
  };
  // The layouts have their names in Cells. The first is the default.
  const LAYOUTS: Record<string, string> = isFolder
    ? { pydio_shared_folder: t`List`, pydio_film_strip: t`Grid` }
    : { pydio_unique_strip: t`Preview`, pydio_unique_dl: t`Download only` };

  const formOf = (link?: Link) => ({
    label: link?.Label ?? '',
    permissions: link?.Permissions ?? ['Preview', 'Download'],
    showsDocuments: link?.ShowsDocuments ?? false,
    hasPassword: link?.PasswordRequired ?? false,
    starts: dayOf(link?.AccessStart),
    expires: dayOf(link?.AccessEnd),
    downloadsMax: Number(link?.MaxDownloads) || null,
    address: '',
    layout:
      link && link.ViewTemplateName in LAYOUTS ? link.ViewTemplateName : Object.keys(LAYOUTS)[0],
    recipients: Object.keys(link?.TargetUsers ?? {}).join('\n'),
    onlyRecipients: link?.RestrictToTargetUsers ?? false,
  });

  let link = $state.raw(stored);
  let form = $state(formOf(stored));
  let knowsShares = $state(!!stored);
  let password = $state('');
  let savedPassword = $state('');
  /** The form of a new link, as the administrator's rules fill it. */
  const blank = $state(formOf());

  const rules = resource(async (signal) => {
    const rules = await get<Schema<'skepSharingRules'>>('/a/skep/share/rules', { signal });
    const days = rules.LinkDaysDefault || rules.LinkDaysMax;
    if (days) blank.expires = lastDayBy(inDays(days));
    blank.hasPassword = !!rules.ForcePassword;
    if (!link) form.expires ||= blank.expires;
    if (rules.ForcePassword && canEdit) requirePassword(true);
    return rules;
  });
  const isSaved = $derived(
    link && password === savedPassword && JSON.stringify(form) === JSON.stringify(formOf(link)),
  );
  const isEdited = $derived(link ? !isSaved : JSON.stringify(form) !== JSON.stringify(blank));
  const verbs = $derived(verbsOf(form.permissions));
  const inDays = (days: number) => nowSeconds() + days * DAY_SECONDS;

  /** A stored end keeps its time of day, so it can be on a day that the limit covers in part. */
  function lastDayWithin(days: number) {
    const limit = inDays(days);
    const end = Number(link?.AccessEnd);
    return end <= limit && dayOf(end) === dayOf(limit) ? dayOf(end) : lastDayBy(limit);
  }

  function requirePassword(isRequired: boolean) {
    form.hasPassword = isRequired;
    password = isRequired && !link?.PasswordRequired ? randomPassword() : '';
  }

  /** Applies only what was edited here, because somebody else may have changed the rest. */
  function withEdits(stored?: Link) {
    const [shown, latest] = [formOf(link), formOf(stored)];
    const merged = (listOf: (values: typeof form) => string[]) =>
      mergedList({ shown: listOf(shown), edited: listOf(form), latest: listOf(latest) });
    return {
      ...mergedFields({ shown, edited: form, latest }),
      permissions: merged(({ permissions }) => permissions),
      names: merged(({ recipients }) => recipients.split('\n').map((name) => name.trim())),
    };
  }

  async function onsubmit() {
    if (isSaved) return true;
    refuseIfOver(form.expires, link?.AccessEnd);
    const latest = link && (await reread(link));
    const wanted = withEdits(latest?.share);
    const sent: Record<string, unknown> = $state.snapshot(form);
    const sentPassword = password;
    const newPassword = password === savedPassword ? '' : password;
    const body = {
      ShareLink: {
        ...(latest?.share ?? { RootNodes: [{ Uuid: item!.id, Path: item!.path }] }),
        Label: wanted.label,
        Permissions: wanted.permissions,
        ShowsDocuments: wanted.showsDocuments,
        AccessStart: startOfDay(wanted.starts, latest?.share.AccessStart),
        AccessEnd: endOfDay(wanted.expires, latest?.share.AccessEnd),
        MaxDownloads: wanted.downloadsMax ?? 0,
        ViewTemplateName: wanted.layout,
        TargetUsers: canManage
          ? Object.fromEntries(wanted.names.filter(Boolean).map((name) => [name, {}]))
          : undefined,
        RestrictToTargetUsers: wanted.onlyRecipients,
      },
      PasswordEnabled: wanted.hasPassword || !!newPassword,
      UpdatePassword: newPassword,
      UpdateCustomHash: wanted.address,
    };
    link = await put<Link>('/a/share/link', body, { headers: latest?.headers });
    // Anything that was edited during the request is still unsaved.
    const later = Object.entries(form).filter(
      ([key, value]) => String(value) !== String(sent[key]),
    );
    form = { ...formOf(link), ...Object.fromEntries(later) };
    savedPassword = sentPassword;
    changed();
    return false;
  }
</script>

<Dialog
  title={t`Public link to ${name}`}
  action={isSaved ? t`Done` : link ? t`Save link` : t`Create link`}
  disabled={!verbs.length || !knowsShares}
  finished={!!isSaved}
  {onsubmit}
  values={isEdited}
  {onclose}
>
  {#if link && !canManage}<p class="note">
      {canEdit
        ? t`${link.Owner.Label} lets you edit this link. Only its owner sees the address.`
        : t`This link belongs to ${link.Owner.Label}. You can’t change it or see its address.`}
    </p>
  {:else if link && !isSaved}<p class="note is-warn" role="status">
      {t`The link still works as before. Save it to copy or send its address.`}
    </p>
  {:else if link}{#key link.LinkUrl}<LinkAddress {link} {isFolder} />{/key}{/if}
  {#if rules.value?.NoLinks}<p class="note is-warn">
      {t`An administrator has turned off new public links.`}
    </p>{/if}
  {#each link?.BrokenRules ?? [] as rule}<p class="note is-warn">{messageOf(rule)}</p>{/each}
  <OtherAccess
    {items}
    except={link?.Uuid}
    onloaded={() => (knowsShares = true)}
    onopen={() => isEdited || link || onclose()}
  />
  {#if canEdit}
    <Checkboxes label={t`Anyone with the link can`} options={VERBS} bind:value={form.permissions} />
    {#if form.permissions.includes('Preview') && !form.permissions.includes('Download')}
      <Checkbox
        label={t`Show office documents too`}
        hint={t`The visitor’s browser gets the whole file, with any comments and hidden sheets.`}
        bind:checked={form.showsDocuments}
      />
    {/if}
    <div class="two">
      <TextField
        label={t`Expires`}
        type="date"
        max={rules.value?.LinkDaysMax ? lastDayWithin(rules.value.LinkDaysMax) : undefined}
        bind:value={form.expires}
      />
      <TextField
        label={t`Max. downloads`}
        type="number"
        min="1"
        placeholder={t`No limit`}
        bind:value={form.downloadsMax}
      />
    </div>
    <Checkbox
      label={t`Ask for a password`}
      disabled={rules.value?.ForcePassword}
      hint={rules.value?.ForcePassword ? t`An administrator requires this.` : ''}
      bind:checked={() => form.hasPassword, requirePassword}
    />
    {#if form.hasPassword}<TextField
        label={t`Password`}
        minlength={8}
        required={!link?.PasswordRequired}
        placeholder={link?.PasswordRequired ? t`Unchanged` : ''}
        hint={t`Copy it now. It can’t be shown again.`}
        bind:value={password}
      />{/if}
    <Fold label={canManage ? t`Label, start, custom address` : t`Label, start`}>
      <div class="two">
        <TextField label={t`Label`} placeholder={item?.name} bind:value={form.label} /><TextField
          label={t`Starts`}
          type="date"
          bind:value={form.starts}
        />
      </div>
      {#if canManage}<TextField
          label={t`Custom address`}
          minlength={12}
          hint={t`At least 12 characters. Use a password if the address is easy to guess.`}
          bind:value={form.address}
        />{/if}
    </Fold>
    <Fold label={canManage ? t`Layout, recipients` : t`Layout`}>
      <SelectField label={t`Layout`} options={LAYOUTS} bind:value={form.layout} />
      {#if canManage}
        <Field
          label={t`Recipients`}
          hint={t`One name or email address per line. Each gets a link of their own.`}
        >
          <textarea class="input" rows="3" bind:value={form.recipients}></textarea>
        </Field>
        <Checkbox
          label={t`Only the recipients’ links work`}
          hint={t`Removing a recipient then ends their access.`}
          bind:checked={form.onlyRecipients}
        />
      {/if}
    </Fold>
  {/if}
  <Outcome icon="globe">
    {#if verbs.length}
      {#if link && !isSaved}{t`After you save:`}{/if}
      <b class="strong">
        {const what = $derived(isFolder ? t`files in this folder` : t`this file`)}
        {#if form.hasPassword}{t`Anyone with the link and the password can ${formatList(verbs)} ${what}.`}{:else}{t`Anyone with the link can ${formatList(verbs)} ${what}.`}{/if}
      </b>
      {#if form.onlyRecipients}{t`Only the recipients’ links work.`}{/if}
      {#if form.starts}{t`It starts on ${formatDate(startOfDay(form.starts))}.`}{/if}
      {#if form.expires}{t`It expires on ${formatDate(endOfDay(form.expires))}.`}{:else if canManage}{t`It works until you turn it off.`}{/if}
      {#if form.permissions.join() === 'Upload'}{t`People who upload can’t see each other’s files.`}{:else if link}{t`${downloadsOf(
          link,
        )} so far.`}{/if}
    {:else}{t`Choose what people can do with the link.`}{/if}
  </Outcome>
  {#snippet footer()}
    {#if link && canManage}<button
        class="btn btn-quiet btn-bad"
        onclick={() => turnOff(link!, onclose)}
      >
        {t`Turn off link`}
      </button>{/if}
  {/snippet}
</Dialog>
