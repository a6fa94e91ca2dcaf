/** The pages of a listing. It ends early if `get` returns nothing. */
export async function* pages<P extends { nextPageToken: string }>(
  get: (token: string) => Promise<P | undefined>,
): AsyncGenerator<P> {
  for (let page = await get(""); page; page = page.nextPageToken ? await get(page.nextPageToken) : undefined) yield page;
}
