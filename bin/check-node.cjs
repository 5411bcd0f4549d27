// Ends a command or an npm script with a refusal if its Node.js is too old.
try {
  require('./node-version.cjs');
} catch (error) {
  process.stderr.write(
    `✗ ${error.message}\n` +
      '  Nothing was started. Install a current Node.js, and put it first on PATH.\n' +
      '  If COTAL_NODEJS is set, the command cotal runs on that file instead.\n',
  );
  process.exit(1);
}
