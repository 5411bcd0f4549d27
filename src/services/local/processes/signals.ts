/** The signals that stop a command. Node.js undoes `nohup`, so `bin/cotal` passes it on in a variable. */
const isNohup = process.env.COTAL_NOHUP === '1';
if (isNohup) process.on('SIGHUP', () => {});

export const STOP_SIGNALS: readonly NodeJS.Signals[] = isNohup
  ? ['SIGINT', 'SIGTERM']
  : ['SIGINT', 'SIGTERM', 'SIGHUP'];
