<script lang="ts">
  import { onDestroy } from 'svelte';
  import {
    formatDate,
    formatDay,
    formatDayAndTime,
    formatExactTime,
    formatMoment,
    formatMonth,
    formatTime,
  } from '../../core/format';
  import { isTyping, openDialog } from '../../core/overlays.svelte';
  import { folderUrl, navigate } from '../../core/router.svelte';
  import { isRightToLeft, t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import { instantOf, isDeletion, SECOND, stampOf, type FolderHistory } from './history.svelte';
  import MomentDialog from './MomentDialog.svelte';
  import { ticksIn, type Tick } from './ticks';

  let { path, at, history }: { path: string; at: string; history: FolderHistory } = $props();

  const HOUR = 3600 * SECOND;
  const BAR_PITCH_PX = 9;
  const LABEL_PX = 112;
  const SETTLE_MS = 120;

  const id = $props.id();
  let track: HTMLElement;
  let width = $state(0);
  let drag = $state<{ start: number; stamp: number }>();
  let timer: number;

  const { changes, now, keptSince } = $derived(history);
  const chosen = $derived(Math.min(drag?.stamp ?? (stampOf(at) || now), now));
  // The rail reaches a little further back than the oldest change, and holds still during a drag.
  const start = $derived(
    drag?.start ??
      Math.min(chosen, now - SECOND - 1.06 * (now - (changes[0]?.Stamp ?? now - 24 * HOUR))),
  );
  const span = $derived(now - start);
  const bars = $derived([
    ...Map.groupBy(changes, ({ Stamp }) =>
      Math.round((((Stamp - start) / span) * width) / BAR_PITCH_PX),
    ),
  ]);
  const tallest = $derived(Math.max(4, ...bars.map(([, group]) => group.length)));
  const prunedShare = $derived(Math.min((keptSince - start) / span, 1));
  const previous = $derived(changes.findLast(({ Stamp }) => Stamp <= chosen));

  const x = (share: number) => `${(isRightToLeft ? 1 - share : share) * 100 || 0}%`;
  // Half a label is kept free at the start, and a little more beside "now".
  const ticks = $derived.by(() => {
    const gap = ((span / 1000) * LABEL_PX) / width;
    return width
      ? ticksIn({ from: start / 1000 + 0.4 * gap, to: now / 1000 - 0.65 * gap, gap })
      : [];
  });

  /** Names the day too, unless it is today. */
  function labelOf({ at, unit }: Tick) {
    const then = new Date(at);
    const today = new Date(now / 1000);
    const seconds = at / 1000;
    if (unit === 'month') return formatMonth(seconds);
    if (unit === 'second') return formatExactTime(seconds);
    if (unit === 'day' || then.getHours() + then.getMinutes() === 0)
      return (then.getFullYear() === today.getFullYear() ? formatDay : formatDate)(seconds);
    return (then.toDateString() === today.toDateString() ? formatTime : formatDayAndTime)(seconds);
  }

  onDestroy(() => clearTimeout(timer));

  function travel(stamp: number) {
    clearTimeout(timer);
    navigate(folderUrl(path, stamp < now ? instantOf(stamp) : ''), { replace: !!at });
  }

  const chooseMoment = () => openDialog(MomentDialog, { stamp: chosen, travel });
  const stepBack = () => (previous ? travel(previous.Stamp - 1) : chooseMoment());

  function stepForward() {
    const next = changes.find(({ Stamp }) => Stamp > chosen)?.Stamp ?? now;
    travel(next === changes.at(-1)?.Stamp ? now : next);
  }

  function point(event: PointerEvent) {
    const fromLeft = (event.clientX - track.getBoundingClientRect().left) / width;
    const share = Math.max(0, isRightToLeft ? 1 - fromLeft : fromLeft);
    const stamp = share > 0.99 ? Infinity : start + share * span;
    track.setPointerCapture(event.pointerId);
    drag = { start, stamp };
    clearTimeout(timer);
    timer = window.setTimeout(() => travel(stamp), SETTLE_MS);
  }

  function release() {
    if (drag) travel(drag.stamp);
    drag = undefined;
  }

  function onkeydown(event: KeyboardEvent) {
    if (isTyping(event) || event.ctrlKey || event.metaKey || event.altKey) return;
    const [ArrowLeft, ArrowRight] = isRightToLeft
      ? [stepForward, stepBack]
      : [stepBack, stepForward];
    const onTrack = { ArrowLeft, ArrowRight, Home: () => travel(start), End: () => travel(now) };
    const action = { t: at ? onTrack.End : stepBack, ...(event.target === track && onTrack) }[
      event.key
    ];
    if (!action) return;
    event.preventDefault();
    track.focus();
    action();
  }
</script>

<svelte:window {onkeydown} />

<div class="rail" role="group" aria-label={t`Time travel`}>
  <button class="btn btn-quiet rail-now" onclick={chooseMoment}>
    <Icon name="travel" />{chosen < now
      ? `${formatDay(chosen / SECOND)}, ${formatTime(chosen / SECOND)}`
      : t`Time travel`}
  </button>
  <div
    class="rail-track"
    role="slider"
    tabindex="0"
    aria-label={t`Show this folder at an earlier time`}
    aria-valuenow={Math.round(((chosen - start) / span) * 100)}
    aria-valuetext={at ? formatMoment(chosen / SECOND) : t`Now`}
    bind:this={track}
    bind:clientWidth={width}
    onpointerdown={point}
    onpointermove={(event) => drag && point(event)}
    onpointerup={release}
    onpointercancel={release}
  >
    <svg aria-hidden="true">
      {#if keptSince && prunedShare > 0}
        <pattern {id} width="6" height="14" y="20" patternUnits="userSpaceOnUse">
          <path class="hatch" d="M0 14 6 0" />
        </pattern>
        <rect
          class="pruned"
          x={isRightToLeft ? x(prunedShare) : 0}
          y="20"
          width="{prunedShare * 100}%"
          height="14"
          fill="url(#{id})"
        >
          <title>
            {t`Contents from before ${formatMoment(keptSince / SECOND)} may not be available.`}
          </title>
        </rect>
      {/if}
      <rect class="axis" y="33.5" width="100%" height="1.5" />
      {#each bars as [slot, group] (slot)}
        {const height = $derived(2 + 24 * Math.sqrt(group.length / tallest))}
        <svg x={x((slot * BAR_PITCH_PX) / width)}>
          <rect
            class={['burst', group[0].Stamp > chosen && 'after']}
            x="-2"
            y={34 - height}
            width="4"
            {height}
            rx="1"
          />
          {#if group.some(isDeletion)}<circle class="lost" cy="39" r="2" />{/if}
        </svg>
      {/each}
      {#each ticks as tick (tick.at)}
        <svg x={x((tick.at * 1000 - start) / span)}>
          <rect class="axis" x="-0.5" y="35" width="1" height="5" />
          <text y="53" text-anchor="middle">{labelOf(tick)}</text>
        </svg>
      {/each}
      <text x={x(1)} y="53" text-anchor="middle">{t`now`}</text>
      <svg x={x((chosen - start) / span)}>
        <rect class="stem-line" x="-0.75" y="4" width="1.5" height="30" />
        <circle class="knob" cy="34" r="7" />
      </svg>
    </svg>
  </div>
  <span class="nobreak">
    <IconButton icon="left" label={t`Previous change`} disabled={!previous} onclick={stepBack} />
    <IconButton icon="right" label={t`Next change`} disabled={!at} onclick={stepForward} />
  </span>
</div>

<style>
  .rail-track {
    margin-inline-end: var(--s2);
    touch-action: none;
    user-select: none;
  }
  @media (width >= 640px) {
    .rail-now {
      min-inline-size: 140px;
      justify-content: start;
    }
  }
</style>
