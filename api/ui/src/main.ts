import './styles/index.css';
import { mount } from 'svelte';
import App from './App.svelte';
import { workerUrl } from './core/worker-url';

mount(App, { target: document.body });

// Only secure origins have service workers, and the page also works without one.
navigator.serviceWorker?.register(workerUrl('/service-worker.js')).catch(() => {});
