// The command lists of `potluck --help` and `potluck folder --help`: grouped by task, the content store first, one line
// each. A command's own help shows the longer summary from its declaration.

import type { Command } from 'commander'

/** Maps each heading to its commands, and each command to its one-line summary. */
type Groups = Record<string, Record<string, string>>

const programGroups: Groups = {
  'Storing and fetching content': {
    add: 'store files and print their content addresses (CIDs)',
    get: 'fetch a file or directory to disk (also: receive)',
    cat: 'write a file to stdout',
    ls: 'list a directory',
    diff: 'list the paths that differ between two versions',
    stat: 'show the type and size of content',
    dir: 'change a directory by its CID',
    dag: 'store and read DAG nodes, which link to other content',
    find: 'list the peers that provide a CID',
    provide: 'announce content in the open network, and wait for that',
    pin: 'manage pins, which keep content replicated',
    name: 'manage names for content and short texts',
    ipns: 'manage IPNS keys, or watch a name',
    export: 'export content as a CAR file',
    import: 'import CAR files',
  },
  'Running a peer': {
    setup: 'set this machine up, and install its service',
    start: 'run a peer on this machine',
    stop: 'stop the running peer',
    ui: 'open the web page, or pair a phone',
    status: 'show whether your data is safe',
    wait: 'wait until changes are shared and replicated',
    search: 'search files, folders, names and pins by name',
    activity: 'list recent events',
  },
  Machines: {
    invite: 'print an invite for another machine',
    join: 'join a cluster with an invite',
    members: 'list the machines of the cluster',
    role: 'change the role of a machine',
    leave: "hand off this machine's data and leave the cluster",
    forget: 'remove a permanently lost machine',
    rotate: 'replace the cluster secret',
    secret: 'print the secret for a new cluster of servers',
  },
  'Sharing with other people': {
    send: 'send files to another person, who runs receive',
    follow: 'list or stop the directories that follow a ticket',
    link: 'share or receive files through a URL or a ticket',
    publish: 'serve content to the open IPFS network',
    unpublish: 'stop serving published content',
    deny: 'stop serving content to strangers, without deleting it',
  },
  'Folders and access for programs': {
    folder: 'share, synchronize and restore folders',
    mount: 'mount a folder and fetch its files on demand',
    unmount: 'unmount a folder',
    key: 'manage access keys for S3, WebDAV and other programs',
  },
  'Checks and recovery': {
    doctor: 'diagnose problems and suggest fixes',
    risk: 'show what would be lost with a machine or a zone',
    verify: 'check every stored block against its hash',
    alerts: 'test the delivery of alerts, or dismiss a problem',
    kit: 'manage recovery kits for private folders',
    recover: 'resume strict operations after losing a majority',
  },
  'Setup and maintenance': {
    config: 'show or change settings',
    service: 'install, start or stop the service that runs the peer',
    disk: 'choose the disks that store blocks',
    space: 'show disk usage over time',
    gc: 'delete blocks that are no longer needed',
    peers: 'list network connections',
    connect: 'connect to a peer by address',
  },
  Help: {
    completion: 'print a shell completion script',
    man: 'print the manual page',
    help: 'show the arguments, flags and examples of a command',
  },
  'Simulations and benchmarks': {
    sim: 'run a simulated cluster or network',
    bench: 'measure performance on this machine',
  },
}

const folderGroups: Groups = {
  'Everyday use': {
    share: 'share a local directory as a synchronized folder',
    open: 'synchronize a shared folder to this machine',
    ls: 'list folders, or the files in one',
    status: 'show sync state, copies and conflicts',
    settle: 'resolve a conflict',
  },
  'Versions and snapshots': {
    versions: 'list the history of a folder or a file',
    diff: 'show changes since a given time or snapshot',
    restore: 'restore a folder or a file to an earlier state',
    undelete: 'undo the last deletion of files',
    snapshot: 'take, lock or remove a snapshot',
    snapshots: 'list snapshots',
    locks: 'list the locked content on this machine',
    dismiss: 'dismiss reports of mass changes and remove their snapshots',
    purge: 'permanently delete the earlier versions of a path',
  },
  'On this machine': {
    select: 'keep only some paths on this machine',
    pause: 'pause synchronization',
    resume: 'resume synchronization',
    scan: 'check every local file for changes now',
    accept: 'share files that were held back',
    revert: 'undo held files, or changes in a receive-only folder',
    close: 'stop synchronizing on this machine; the files stay',
  },
  Administration: {
    create: 'create an empty folder without a local directory',
    set: 'change the settings of a folder',
    merge: 'merge one folder into another',
    rm: 'stop sharing a folder on all machines; the files stay',
  },
  'Private folders': {
    grant: 'give a machine access',
    revoke: "revoke a machine's access",
    key: 'print the recovery key',
    recover: 'recover a folder with its recovery key',
  },
  'Files in any folder': {
    put: 'write a file into a folder',
    delete: 'delete files on all machines',
    mv: 'rename or move files',
    mkdir: 'create a directory',
    thumbnail: 'write the thumbnail of a picture to stdout',
  },
  Help: { help: 'show the arguments, flags and examples of a command' },
}

/** Groups the commands in the help. Call it after all commands are registered. */
export function groupCommands(program: Command): void {
  applyGroups(program, programGroups)
  applyGroups(program.commands.find((command) => command.name() === 'folder')!, folderGroups)
}

function applyGroups(parent: Command, groups: Groups): void {
  const commands = parent.createHelp().visibleCommands(parent)

  const listed: Command[] = []
  for (const [heading, lines] of Object.entries(groups)) {
    for (const [name, line] of Object.entries(lines)) {
      const command = commands.find((candidate) => candidate.name() === name)!
      command.helpGroup(`${heading}:`).summary(line)
      listed.push(command)
    }
  }

  parent.configureHelp({
    visibleCommands: () => [...new Set([...listed, ...commands])],
    subcommandTerm: (command) => command.name(),
    // Keep the order of `groups`. By default, Commander orders the groups by when their commands were registered.
    groupItems: (_, visible, groupOf) => Map.groupBy(visible, groupOf),
  })
}
