<script lang="ts" generics="T">
  import type { Snippet } from 'svelte';
  import type { Resource } from '../core/resource.svelte';
  import Problem from './Problem.svelte';
  import Skeleton from './Skeleton.svelte';

  let { resource, children }: { resource: Resource<T>; children: Snippet<[T]> } = $props();
</script>

<Problem error={resource.error} retry={resource.refresh} />
{#if resource.value !== undefined}
  {@render children(resource.value)}
{:else if !resource.error}
  <Skeleton />
{/if}
