/** The anchors of a Markdown text's headings, as GitHub makes them. */
export const anchorsOf = (text: string): string[] =>
  (text.replace(/^ *```.*?^ *```/gms, '').match(/(?<=^#+ ).*/gm) ?? []).map((heading) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
