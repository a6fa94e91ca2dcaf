/** thread.ts as one script. build.mjs writes it. */
export const THREAD_CODE: string;
