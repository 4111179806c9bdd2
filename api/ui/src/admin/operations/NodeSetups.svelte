<!-- The settings with which each node was started. A node needs them before it reaches the cluster,
  so they are in its own file and cannot be changed here. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { formatBytes, formatList, formatNumber } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import CopyBox from '../../ui/CopyBox.svelte';
  import Fold from '../../ui/Fold.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import { skep } from '../calls';
  import type { Status } from '../cluster/cluster';
  import Expiry from '../cluster/Expiry.svelte';

  // The overview leaves out the configurations.
  const cluster = resource((signal) => get<Status>('/a/skep/status', { signal }));
  let chosen = $state('');
</script>

{#snippet setting(label: string, key: string, value?: string | null)}
  <dt>{label}<code class="mono detail">{key}</code></dt>
  <dd class="anywhere">{value || t`none`}</dd>
{/snippet}

<section class="section form-width" aria-label={t`Addresses and certificates`}>
  <h2>{t`Addresses and certificates`}</h2>
  <Loaded resource={cluster}>
    {#snippet children({ nodes, setups })}
      {const node = $derived(nodes.find(({ id }) => String(id) === chosen) ?? nodes[0])}
      {const setup = $derived(setups.find((setup) => setup.node === node.id))}
      <SelectField
        label={t`Node`}
        options={Object.fromEntries(nodes.map(({ id, name }) => [id, name]))}
        bind:value={() => String(node.id), (id) => (chosen = id)}
      />
      <dl class="facts">
        {@render setting(t`Address for clients`, 'api.advertise', node.api)}
        {@render setting(t`Address for nodes`, 'rpc.advertise', node.rpc)}
        {#if setup}
          {@render setting(t`Listens for clients on`, 'api.listen', setup.api_listen)}
          {@render setting(t`Listens for nodes on`, 'rpc.listen', setup.rpc_listen)}
          {@render setting(t`Public address`, 'api.public_url', setup.public_url)}
          {@render setting(
            t`Trusted proxies`,
            'api.trusted_proxies',
            formatList(setup.trusted_proxies),
          )}
          <dt>{t`HTTPS certificate`}<code class="mono detail">api.tls_certificate_file</code></dt>
          <dd class="anywhere">
            {#if setup.https_certificate_file}<Expiry at={setup.https_certificate_expires_at} />
              <span class="detail">{setup.https_certificate_file}</span>
            {:else}{t`None: the node serves plain HTTP`}{/if}
          </dd>
          <dt>{t`Certificate between nodes`}</dt>
          <dd>
            <Expiry at={node.certificate_expires_at} />
            <span class="detail">{t`It renews itself.`}</span>
          </dd>
          {@render setting(
            t`Most connections`,
            'limits.connections_max',
            formatNumber(setup.connections_max),
          )}
          {@render setting(
            t`Memory for transfers`,
            'memory.budget_mib',
            formatBytes(setup.memory_budget_bytes),
          )}
        {/if}
      </dl>
      {#if setup}<Fold label={t`How to change them`}>
          <p>
            {t`Edit the file on ${node.name}, check it with this command, and restart the node.`}
          </p>
          <CopyBox label={t`Command`} text={skep('config', 'check', '--config', setup.file)} />
        </Fold>
      {:else}<p class="note">{t`The node is offline, so its other settings are unknown.`}</p>{/if}
    {/snippet}
  </Loaded>
</section>
