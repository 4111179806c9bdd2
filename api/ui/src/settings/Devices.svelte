<!-- Shows how to connect a computer, phone or program, and creates its password or key. -->
<script lang="ts">
  import { formatDate } from '../core/format';
  import { nowSeconds } from '../core/forms';
  import { report } from '../core/overlays.svelte';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import Credential from './Credential.svelte';
  import { GUIDES, type Guide } from './guides';
  import { createSecret, type Secret } from './secrets';

  const IDLE_DAYS = 90;

  let guide = $state.raw(GUIDES[0]);
  let isBusy = false;
  const secrets = $state<Record<string, Secret | undefined>>({});
  const secret = $derived(secrets[guide.label]);

  async function create({ label, needs }: Guide) {
    if (isBusy) return;
    isBusy = true;
    await report(t`That didn't work`, async () => {
      const Label = `${label}, ${formatDate(nowSeconds())}`;
      secrets[label] = await createSecret({
        isS3: needs === 's3',
        Label,
        AutoRefresh: IDLE_DAYS * 86_400,
      });
    });
    isBusy = false;
  }
</script>

<div class="section form-width">
  <div class="line wrap" role="group" aria-label={t`Kind of device`}>
    {#each GUIDES as one (one.label)}
      <button class="btn" aria-pressed={one === guide} onclick={() => (guide = one)}>
        {one.label}
      </button>
    {/each}
  </div>
  <p class="soft">{guide.about}</p>
  <ol>
    {#if guide.needs}
      <li>
        <p>
          {t`Give this device its own access, which expires after ${IDLE_DAYS} days without use.`}
        </p>
        {#if secret}
          <p class="note is-good" tabindex="-1" {@attach (note: HTMLElement) => note.focus()}>
            <Icon name="good" />{t`It is filled in below.`}
            {t`It can’t be shown again.`}
          </p>
        {:else}
          <div>
            <button class="btn btn-main" onclick={() => create(guide)}>
              <Icon name="key" />{guide.needs === 's3' ? t`Create key` : t`Create password`}
            </button>
          </div>
        {/if}
      </li>
    {/if}
    {#each guide.steps(secret) as step (step.text)}
      <li>
        <p>{step.text}</p>
        {#each Object.entries(step.values ?? {}) as [label, text] (label)}<Credential
            {label}
            {text}
          />{/each}
      </li>
    {/each}
  </ol>
  <p><a class="textlink" href="/me/tokens">{t`See and disconnect your devices`}</a></p>
</div>

<style>
  [aria-pressed='true'] {
    border-color: var(--accent-edge);
    background: var(--accent-soft);
  }
  ol {
    counter-reset: step;
  }
  li {
    position: relative;
    display: grid;
    gap: var(--s2);
    padding-block: var(--s3);
    padding-inline-start: 36px;
    counter-increment: step;
  }
  li::before {
    content: counter(step);
    position: absolute;
    inset-block-start: calc(var(--s3) - 2px);
    inset-inline-start: 0;
    inline-size: 24px;
    border-radius: 50%;
    background: var(--press);
    font-weight: 600;
    line-height: 24px;
    text-align: center;
  }
</style>
