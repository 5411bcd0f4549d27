/** The first items, up to the one that fills a page of so many bytes. */
export function fillingPage<Item>(items: readonly Item[], pageBytes: number, bytesOf: (item: Item) => number): Item[] {
  let room = pageBytes;
  return items.filter((item) => {
    const hasRoom = room > 0;
    room -= bytesOf(item);
    return hasRoom;
  });
}
