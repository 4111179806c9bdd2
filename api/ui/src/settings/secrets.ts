import { post } from '../core/api';
import { changed } from '../core/changes.svelte';
import type { Schema } from '../core/schema';

/** A personal token, or the two halves of an S3 key. */
export interface Secret {
  text: string;
  accessKey?: string;
}

interface Wanted {
  isS3: boolean;
  Label: string;
  Scopes?: string[];
  ExpiresAt?: number;
  AutoRefresh?: number;
}

export async function createSecret({ isS3, ...body }: Wanted): Promise<Secret> {
  if (isS3) {
    const key = await post<{ AccessKey: string; SecretKey: string }>('/a/auth/token/s3', body);
    changed();
    return { text: key.SecretKey, accessKey: key.AccessKey };
  }
  const token = await post<Schema<'PersonalTokenResponse'>>('/a/auth/token/personal', body);
  changed();
  return { text: token.AccessToken };
}
