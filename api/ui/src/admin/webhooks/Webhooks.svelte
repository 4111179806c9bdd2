<script lang="ts">
  import { get } from '../../core/api';
  import { formatDuration, formatList, formatWhen } from '../../core/format';
  import { onEvent } from '../../core/live.svelte';
  import { openDialog, report, toast } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import { fromServer } from '../../language/server';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { send, skep } from '../calls';
  import { asking } from '../menu';
  import State from '../State.svelte';
  import WebhookDialog from './WebhookDialog.svelte';
  import { KINDS, WEBHOOKS_PATH, type Webhook } from './webhooks';

  const list = resource((signal) => get<Schema<'WebhookList'>>(WEBHOOKS_PATH, { signal }), {
    everyMs: 3000,
  });
  $effect(() =>
    onEvent((message: { '@type': string }) => {
      if (message['@type'] === 'idm') void list.refresh();
    }),
  );

  const when = (time: string) => formatWhen(Date.parse(time) / 1000);

  async function test({ Id }: Webhook) {
    toast(t`Sending a test message…`);
    const result = await send<Schema<'WebhookTest'>>([['POST', `${WEBHOOKS_PATH}/${Id}/test`]]);
    if (!result.Success) throw new Error(fromServer('cluster', result.Error));
    toast(t`The receiver accepted the test message.`);
  }

  const menu = (hook: Webhook) => ({
    name: hook.Url,
    entries: [
      {
        label: t`Test the connection`,
        icon: 'send',
        run: () => report(t`The test failed`, () => test(hook)),
      },
      asking({
        label: t`Delete webhook`,
        name: new URL(hook.Url).host,
        text: t`The receiver gets no more changes, not even those that are waiting.`,
        call: ['DELETE', `${WEBHOOKS_PATH}/${hook.Id}`],
        command: skep('webhook', 'delete', hook.Id, '--yes'),
      }),
    ],
  });
</script>

<Screen
  title={t`Webhooks`}
  subtitle={t`Skep posts the changes in a folder to your own programs, in order and signed.`}
>
  {#snippet actions()}
    <button class="btn btn-main" onclick={() => openDialog(WebhookDialog, {})}>
      <Icon name="plus" />{t`New webhook`}
    </button>
  {/snippet}
  <Loaded resource={list}>
    {#snippet children({ Webhooks })}
      <Table
        label={t`Webhooks`}
        columns={[t`Receiver’s address`, t`Folder`, t`Username`, t`Lag`, t`State`]}
        rows={Webhooks}
        {menu}
        empty={t`There are no webhooks yet.`}
      >
        {#snippet cells(hook: Webhook)}
          <td class="long">
            <span class="strong anywhere">{hook.Url}</span>
            <span class="detail mono">{hook.Id}</span>
          </td>
          <td class="long">
            <bdi class="anywhere">{hook.Folder}</bdi>
            {#if hook.Kinds.length < Object.keys(KINDS).length}
              <span class="detail">{formatList(hook.Kinds.map((kind) => KINDS[kind]))}</span>
            {/if}
          </td>
          <td>{hook.Login}</td>
          <td>
            {formatDuration(hook.LagSeconds)}
            {#if hook.DeliveredAt}
              <span class="detail">{t`Last delivery: ${when(hook.DeliveredAt)}`}</span>
            {/if}
          </td>
          <td class="long">
            {#if hook.Failing}<State tone="warn" text={t`Needs attention`} />
            {:else}<State tone="good" text={t`Enabled`} />{/if}
            {#if hook.FailedAt}<span class="detail">
                {t`Last error, ${when(hook.FailedAt)}: ${fromServer('cluster', hook.LastError)}`}
              </span>{/if}
          </td>
        {/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Screen>

<style>
  .long {
    min-inline-size: 160px;
    max-inline-size: 320px;
  }
</style>
