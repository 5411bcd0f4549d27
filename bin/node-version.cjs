// Throws on a Node.js that is too old. Each entry of the library imports this file first, because the code that needs
// a newer Node.js would otherwise fail much later, and for no apparent reason. Any Node.js must be able to parse it.
const NEEDED = 26;

if (Number.parseInt(process.versions.node, 10) < NEEDED) {
  throw new Error(`plane3 needs Node.js ${NEEDED} or later, but ${process.execPath} is v${process.versions.node}`);
}
