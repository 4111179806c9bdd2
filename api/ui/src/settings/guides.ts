// The steps for connecting each kind of device or program.

import { session } from '../core/session.svelte';
import { t } from '../language/language';
import type { Secret } from './secrets';

export interface Step {
  text: string;
  /** Texts to copy, by their labels. */
  values?: Record<string, string>;
}

export interface Guide {
  label: string;
  about: string;
  /** The secret that the first step creates. Apps that sign in through the browser need none. */
  needs?: 'token' | 's3';
  steps(secret?: Secret): Step[];
}

const { origin, protocol } = location;
const dav = `${origin}/dav/`;
const quoted = (text: string) => `'${text.replaceAll("'", `'\\''`)}'`;

const drive = (label: string, about: string, text: string, address = dav): Guide => ({
  label,
  about,
  needs: 'token',
  steps: (secret) => [
    { text, values: { [t`Address`]: address } },
    {
      text: t`Sign in with your username and the new password.`,
      values: { [t`Username`]: session.user.login, ...(secret && { [t`Password`]: secret.text }) },
    },
  ],
});
const online = t`Your files appear as a drive while you are online.`;

export const GUIDES: Guide[] = [
  {
    label: t`Desktop sync`,
    about: t`Keeps a copy of your files on a computer, so that you can also work offline.`,
    steps: () => [
      { text: t`Install the Nextcloud desktop app for Windows, macOS or Linux.` },
      { text: t`Add an account with this server address.`, values: { [t`Address`]: origin } },
      { text: t`Sign in and allow access in the browser window that opens.` },
      { text: t`Choose the workspaces and cells that you want to sync.` },
    ],
  },
  drive(
    t`ownCloud app`,
    t`Keeps a copy of your files on a computer, so that you can also work offline.`,
    t`Add an account with this server address.`,
    origin,
  ),
  drive(
    'Windows',
    protocol === 'https:'
      ? online
      : t`Windows connects only through HTTPS, which this address lacks.`,
    t`In File Explorer, right-click “This PC”, choose “Map network drive” and enter this address.`,
  ),
  drive(
    'macOS',
    online,
    t`In the Finder, choose “Go”, then “Connect to Server”, and enter this address.`,
  ),
  drive(
    'Linux',
    online,
    t`Enter this address in your file manager. In Dolphin, put “web” in front of it.`,
    dav.replace('http', 'dav'),
  ),
  drive(
    t`Phone`,
    t`This page works in your phone’s browser. Other apps connect through WebDAV.`,
    t`In a file manager that supports WebDAV, add a server with this address.`,
  ),
  {
    label: 'rclone',
    about: t`Copies, syncs and mounts from the command line.`,
    needs: 'token',
    steps: (secret) => [
      {
        text: t`Run these commands.`,
        values: {
          [t`Commands`]: [
            `rclone config create skep webdav --obscure url=${dav} vendor=owncloud \\`,
            `  user=${quoted(session.user.login)} pass=${secret?.text ?? 'PASSWORD'}`,
            'rclone lsd skep:',
          ].join('\n'),
        },
      },
    ],
  },
  {
    label: 'S3',
    about: t`For backup programs and scripts. Each workspace and cell is a bucket.`,
    needs: 's3',
    steps: (secret) => [
      {
        text: t`Enter these settings. Choose path-style addresses and any region.`,
        values: {
          [t`Endpoint`]: origin,
          ...(secret && { [t`Access key`]: secret.accessKey!, [t`Secret key`]: secret.text }),
          [t`Buckets`]: session.workspaces.map(({ slug }) => slug).join(' '),
        },
      },
      {
        text: t`Try it with the AWS command line.`,
        values: {
          [t`Commands`]: [
            `export AWS_ACCESS_KEY_ID=${secret?.accessKey ?? 'ACCESS_KEY'}`,
            `export AWS_SECRET_ACCESS_KEY=${secret?.text ?? 'SECRET_KEY'}`,
            `aws --endpoint-url ${origin} s3 ls`,
          ].join('\n'),
        },
      },
    ],
  },
];
