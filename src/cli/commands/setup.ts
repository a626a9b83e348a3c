// `potluck setup`: asks a few questions about this machine, sets it up accordingly, installs the service and shows the
// status. The steps are in setup-steps.ts and src/peer/operations/setup.
import { define, type Register } from '../define.ts'

export const registerSetup: Register = (parent) =>
  define(parent, {
    name: 'setup',
    summary:
      'set this machine up and install its service; on a terminal it asks for the settings not given as flags, and a second run changes only what differs',
    flags: [
      [
        '--invite <line>',
        "join this cluster; with a friend's invite, a machine that is in use gets a second home directory",
      ],
      ['--name <name>', 'name of this machine (default: the host name)'],
      ['--presence <kind>', 'always: this machine is always on, like a NAS; sometimes: it is often off, like a laptop'],
      [
        '--share <dir>',
        "share a directory; an empty or missing one receives the cluster's folder of its name; repeatable",
        'repeats',
      ],
      ['--disk <dir>', 'store the copies in this existing directory of a data disk'],
      ['--alerts <url>', 'send alerts to this URL, beginning with a test'],
      ['--no-service', "install no service; the peer then runs only with 'potluck start'"],
    ],
    examples: [
      'potluck setup',
      'potluck setup --presence sometimes --share ~/photos',
      'potluck setup --invite potluck2-… --presence always --disk /mnt/data --alerts https://ntfy.sh/TOPIC',
    ],
    action: async (context, _args, flags) => (await import('./setup-steps.ts')).setUp(context, flags),
  })
