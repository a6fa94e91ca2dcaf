/** thread.ts with all that it imports, as one script. build.mjs writes it. */
export const THREAD_CODE: string;
