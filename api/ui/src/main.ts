import './styles/index.css';
import { mount } from 'svelte';
import App from './App.svelte';
import { ignoreComposingKeys } from './core/composition';
import { workerUrl } from './core/worker-url';
import { sharedFile } from './visitor/link';

ignoreComposingKeys();
if (sharedFile) {
  const options = { target: document.body };
  void import('./visitor/Visitor.svelte').then(({ default: Visitor }) => mount(Visitor, options));
} else if (location.pathname === '/_/visitor') {
  location.replace('/');
} else if (location.pathname.startsWith('/_/office/')) {
  const options = { target: document.body };
  void import('./files/editor/OfficeHost.svelte').then(({ default: Host }) => mount(Host, options));
} else {
  mount(App, { target: document.body });
  // Only secure origins have service workers, and the page also works without one.
  navigator.serviceWorker?.register(workerUrl('/service-worker.js')).catch(() => {});
}
