/** Reads the headers of a stored message, which the API returns as base64. A missing header is ''. */
export function headersIn(hdrs: string): (name: string) => string {
  const lines = Buffer.from(hdrs, 'base64').toString().split('\r\n');
  return (name) => lines.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2) ?? '';
}
