// The table of the ways in which content leaves for other people, and what is known not to be one.

/** `kind` says how the other person gets it. `options` are those of the operation, and `flags` those of the command. */
export const ways = [
  { route: 'link', command: 'link', kind: 'browser', options: {}, flags: [] },
  { route: 'link', command: 'link', kind: 'browser', options: { asItIsNow: true }, flags: ['--as-it-is-now'] },
  { route: 'link', command: 'link', kind: 'browser', options: { web: true }, flags: ['--web'] },
  { route: 'link', command: 'link', kind: 'ticket', options: { ticket: true }, flags: ['--ticket'] },
  { route: 'send', command: 'send', kind: 'send', options: {}, flags: [] },
  { route: 'send', command: 'send', kind: 'send', options: { also: [] }, flags: [], followsOther: true },
  { route: 'send/to', command: 'send', kind: 'upload', options: {}, flags: ['--to'] },
  { route: 'publish', command: 'publish', kind: 'public', options: {}, flags: [] },
  { route: 'publish/all', command: 'publish', kind: 'public', options: {}, flags: [], takesMany: true },
  { route: 'link', command: 'link', kind: 'browser', options: { hidden: true }, flags: ['--hidden'] },
  { route: 'publish', command: 'publish', kind: 'public', options: { hidden: true }, flags: ['--hidden'] },
  { route: 'add', command: 'add', kind: 'members', options: {}, flags: [] },
  { route: 'add', command: 'add', kind: 'members', options: { hidden: true }, flags: ['--hidden'] },
  { route: 'add', command: 'add', kind: 'members', options: { reference: true }, flags: ['--reference'] },
  { route: 'add', command: 'add', kind: 'members', options: { pin: false }, flags: ['--no-pin'] },
]

/**
 * The ways that give others all that a home directory has. Each needs consent, which consent.slow.test.ts tries with
 * `line` on a terminal. `to` is who can read afterwards.
 */
export const switches = [
  { command: 'config', routes: ['config'], to: 'everybody', line: 'config network open' },
  { command: 'start', routes: [], to: 'everybody', line: 'start --network open', keepsRunning: true },
  { command: 'join', routes: ['join'], to: 'a cluster', line: 'join $(cat invite)' },
  { command: 'join', routes: [], to: 'a cluster', line: 'join - <invite' },
  {
    command: 'setup',
    routes: ['setup/apply'],
    to: 'a cluster',
    line: 'setup --no-service --name ben --presence sometimes --alerts off --share docs --invite $(cat invite)',
  },
]

/**
 * These need an argument of their own, and so have their own tests: `version` in ways-out.slow.test.ts, and `linked` in
 * test/peer/node/served/ways.slow.test.ts.
 */
export const triedApart = { options: ['version', 'linked'], flags: ['--version-id', '--linked'] }

/** The options and flags of those ways that do not change which content leaves. An upload link shows nothing. */
export const neutral = {
  options: [
    'cwd',
    'expiresMs',
    'expiresWith',
    'password',
    'name',
    'upload',
    'maxSize',
    'dryRun',
    'ifCid',
    'ifCids',
    'notFlat',
    'once',
    'reports',
    'rendezvous',
    // Those of `add`. added-path.test.ts tries `yes` and `onlyHash`.
    ...['copies', 'wait', 'offload', 'label', 'replaces', 'profile', 'ignore', 'preserveMode', 'preserveMtime'],
    ...['yes', 'onlyHash', 'defaultLabel'],
  ],
  flags: [
    '--expires',
    '--password',
    '--name',
    '--upload',
    '--max-size',
    '--listen',
    '--rendezvous',
    '--list',
    '--yes',
    '--once',
    ...['--copies', '--wait', '--offload', '--label', '--replaces', '--profile', '--ignore', '--only-hash'],
    ...['--preserve-mode', '--preserve-mtime'],
  ],
}

/** The other routes and commands that take content or return an address, by the reason why they are no way out. */
export const others = {
  'reads for the caller, who owns this peer': {
    routes: ['cat', 'get', 'ls', 'diff', 'stat', 'find', 'export', 'dag/get', 'status', 'folder/places', 'browse/open'],
    commands: ['cat', 'get', 'ls', 'diff', 'stat', 'find', 'export', 'dag get', 'status'],
  },
  'keeps content for this peer and its cluster': {
    routes: ['pin/add', 'pin/set', 'pin/rm', 'pin/restore', 'folder/share', 'folder/open', 'folder/set', 'setup/apply'],
    commands: ['pin add', 'pin set', 'pin rm', 'pin restore', 'folder share', 'folder open'],
  },
  'changes a directory for this peer and its cluster; a local source passes the gate as in `add`': {
    routes: ['dir/edit', 'dir/put'],
    commands: ['dir put', 'dir link', 'dir mkdir', 'dir mv', 'dir delete'],
  },
  'writes to this machine, or names a path in a folder': {
    routes: [
      'folder/recover',
      'folder/accept',
      'folder/revert',
      'kit/restore',
      'disk/add',
      'disk/remove',
      'mount/add',
      'mount/remove',
      'follow/rm',
    ],
    commands: ['folder recover', 'folder accept', 'folder revert', 'folder mv', 'disk add', 'disk remove', 'follow rm'],
  },
  'publishes a CID, and no content; with a key, only one that is public already': {
    routes: ['name/publish'],
    commands: ['name publish'],
  },
  'announces a CID that is public already': { routes: ['provide'], commands: ['provide'] },
  'ends the serving of content; denied.slow.test.ts tries that on every way': {
    routes: ['deny/add', 'deny/rm', 'deny/import'],
    commands: ['deny add', 'deny rm'],
  },
  'lists or signs in': { routes: ['link/ls', 'link/kinds', 'publish/ls', 'ui'], commands: [] },
}
