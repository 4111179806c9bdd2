<script lang="ts">
  import { del, get, put, query } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { formatDate, formatDuration, formatWhen, plural } from '../core/format';
  import { toggled } from '../core/forms';
  import { openDialog, report } from '../core/overlays.svelte';
  import { navigate } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import { userPath, type User } from '../people/contacts';
  import Confirm from '../ui/Confirm.svelte';
  import Icon from '../ui/Icon.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import Table from '../ui/Table.svelte';
  import { undoUrl } from '../undo/address';
  import TokenDialog from './TokenDialog.svelte';

  type Token = Schema<'TokenMessage'>;
  const tokens = liveResource((signal) =>
    query<Schema<'TokensResponse'>>('/a/auth/tokens', {}, { signal }),
  );

  const MUTED = 'skep:muted_tokens';
  const account = liveResource((signal) => get<User>(userPath(session.user.login), { signal }));
  const muted = $derived(account.value?.Attributes[MUTED]?.split(' ') ?? []);

  async function toggleMute(token: Token, all: Token[]) {
    const ids = toggled(muted, token.Uuid).filter((id) => all.some(({ Uuid }) => Uuid === id));
    await put(userPath(session.user.login), { Attributes: { [MUTED]: ids.join(' ') } });
    await account.refresh();
  }

  const accessOf = ({ Scopes }: Token) =>
    !Scopes.length
      ? t`Everything you can do`
      : Scopes.some((scope) => scope.endsWith(':rw'))
        ? t`Can edit ${plural(Scopes.length, 'item')}`
        : t`Can view ${plural(Scopes.length, 'item')}`;

  function revoke({ Uuid, Label }: Token) {
    openDialog(Confirm, {
      title: t`Revoke “${Label}”?`,
      text: t`Apps that use this token lose access at once.`,
      action: t`Revoke token`,
      danger: true,
      onsubmit: () => del(`/a/auth/tokens/${Uuid}`).then(tokens.refresh),
    });
  }

  function revokeAll() {
    openDialog(Confirm, {
      title: t`Revoke all tokens?`,
      text: t`Do this if a token was stolen. All your apps will need new tokens.`,
      action: t`Revoke tokens`,
      danger: true,
      onsubmit: () => del('/a/auth/tokens').then(tokens.refresh),
    });
  }
</script>

<div class="line wrap">
  <p class="grow soft">{t`A token lets an app or script use your files without your password.`}</p>
  <button class="btn" onclick={() => openDialog(TokenDialog, { isS3: true })}>
    <Icon name="key" />{t`New S3 key`}
  </button>
  <button class="btn btn-main" onclick={() => openDialog(TokenDialog, {})}>
    <Icon name="plus" />{t`New token`}
  </button>
</div>
<Loaded resource={tokens}>
  {#snippet children({ Tokens })}
    <Table
      label={t`Tokens`}
      columns={[t`Label`, t`Access`, t`Created`, t`Expires`]}
      rows={Tokens}
      empty={t`You have no tokens.`}
      menu={(token) => ({
        name: token.Label,
        entries: [
          {
            label: t`Undo changes…`,
            icon: 'undo',
            run: () =>
              navigate(undoUrl({ by: session.user.login, credential: `token:${token.Uuid}` })),
          },
          {
            label: muted.includes(token.Uuid)
              ? t`Report mass changes`
              : t`Don’t report mass changes`,
            icon: 'bell',
            run: () => report(t`Error`, () => toggleMute(token, Tokens)),
          },
          { label: t`Revoke`, icon: 'close', danger: true, run: () => revoke(token) },
        ],
      })}
    >
      {#snippet cells(token)}
        <td>
          <b class="strong">{token.Label}</b>{#if token.AccessKey}<p class="small soft">
              {t`S3 key ${token.AccessKey}`}
            </p>{/if}
          {#if muted.includes(token.Uuid)}<p class="small soft">
              {t`Mass changes aren’t reported.`}
            </p>{/if}
        </td><td>{accessOf(token)}</td><td>
          {formatWhen(Number(token.CreatedAt))}
        </td>
        <td>
          {#if token.AutoRefreshWindow}{t`After ${formatDuration(token.AutoRefreshWindow)} without use`}{:else if Number(token.ExpiresAt)}{formatDate(
              Number(token.ExpiresAt),
            )}{:else}{t`Never`}{/if}
        </td>
      {/snippet}
    </Table>
    {#if Tokens.length}
      <div class="line"><button class="btn" onclick={revokeAll}>{t`Revoke all`}</button></div>
    {/if}
  {/snippet}
</Loaded>

<style>
  p.grow {
    flex-basis: 240px;
  }
</style>
