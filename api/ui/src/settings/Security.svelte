<script lang="ts">
  import { get } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { formatDate, plural } from '../core/format';
  import { openDialog } from '../core/overlays.svelte';
  import type { Schema } from '../core/schema';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import { userPath, type User } from '../people/contacts';
  import Icon from '../ui/Icon.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import FactorDialog from './FactorDialog.svelte';
  import PasswordDialog from './PasswordDialog.svelte';
  import RemoveFactorDialog from './RemoveFactorDialog.svelte';

  const factors = liveResource((signal) =>
    get<Schema<'FactorList'>>('/a/skep/factors', { signal }),
  );
  const account = liveResource((signal) => get<User>(userPath(session.user.login), { signal }));
  const connectorKind = $derived(account.value?.Attributes['skep:connector_kind']);
  const hasPassword = $derived(connectorKind !== 'provider');
</script>

<section class="section form-width">
  <h2>{t`Password`}</h2>
  {#if connectorKind}<p class="soft">{t`Your organisation manages your password.`}</p>{:else}
    <div>
      <button class="btn" onclick={() => openDialog(PasswordDialog, {})}>
        {t`Change password`}
      </button>
    </div>{/if}
</section>
<section class="section form-width">
  <h2>{t`Two-step sign-in`}</h2>
  <Loaded resource={factors}>
    {#snippet children({ Factors, RecoveryCodesLeft, Required })}
      <p class="soft">
        {#if Factors.length}{t`Signing in needs a code from your app. You have ${plural(
            RecoveryCodesLeft,
            'recovery code',
          )} left.`}
        {:else}{t`With a code from an authenticator app, a stolen password isn’t enough to sign in.`}{/if}
        {#if Required}{t`An administrator requires this for your account.`}{/if}
      </p>
      {#each Factors as factor (factor.Uuid)}
        <div class="line">
          <Icon name="good" class="is-good" /><span class="grow">
            {factor.Label}<span class="detail">
              {t`Added ${formatDate(Number(factor.CreatedAt))}`}
            </span>
          </span>
          <button
            class="btn btn-s"
            onclick={() => openDialog(RemoveFactorDialog, { factor, hasPassword })}
          >
            {t`Remove`}
          </button>
        </div>
      {/each}
      <div>
        <button
          class="btn btn-main"
          disabled={!account.value && account.loading}
          onclick={() => openDialog(FactorDialog, { hasPassword })}
        >
          {t`Add authenticator app`}
        </button>
      </div>
    {/snippet}
  </Loaded>
</section>
