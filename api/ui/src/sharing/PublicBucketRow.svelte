<script lang="ts">
  import { openMenu } from '../core/overlays.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import { turnOff } from './ending';
  import type { PublicBucket } from './shares';

  let { bucket }: { bucket: PublicBucket } = $props();

  const details = $derived([
    t`Public S3 bucket`,
    bucket.Readable.length && t`anybody can read ${bucket.Readable.join(', ')}`,
    bucket.Listable.length && t`anybody can list ${bucket.Listable.join(', ')}`,
    bucket.Author && bucket.Author !== session.user.login && t`by ${bucket.Author}`,
  ]);
  const run = () => turnOff({ ...bucket, Label: bucket.Slug });
</script>

<Icon name="link" />
<div class="grow anywhere">
  <bdi>{bucket.Slug}</bdi>
  <div class="detail">{details.filter(Boolean).join(' · ')}</div>
</div>
{#if bucket.Ended}<span class="chip chip-flat">{t`expired`}</span>{/if}
<IconButton
  icon="more"
  label={t`Actions for ${bucket.Slug}`}
  aria-haspopup="menu"
  onclick={(event: MouseEvent) =>
    openMenu(event, bucket.Slug, [[{ label: t`Turn off link`, icon: 'close', danger: true, run }]])}
/>
