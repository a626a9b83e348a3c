// The potluck commands that messages suggest, by topic. Callers pass names and paths unquoted, or a placeholder such
// as `NAME`. `test/cli/quoted-commands.test.ts` checks that the CLI has each command, flag and setting.
import { shellQuote } from '../base/shell-word.ts'
import { type Advised, suggest } from '../base/suggestions.ts'

/** An operand that starts with a dash needs `--` before it. No flag can follow `--`, so the flags then come earlier. */
function line(name: string, operands: string[], flags: string[] = []): Advised {
  const firstDashedIndex = operands.findIndex((operand) => operand.startsWith('-'))
  const words = firstDashedIndex < 0 ? [...operands, ...flags] : operands.toSpliced(firstDashedIndex, 0, ...flags, '--')
  const text = [program(), name, ...words.map(shellQuote)].join(' ')
  return suggest({ text, command: name, operands, flags })
}

/** Defines a command with fixed flags. Without operands, the result only names the command. */
function command(name: string, ...flags: string[]): (...operands: string[]) => Advised {
  return (...operands) => line(name, operands, flags)
}

/** Defines the command that shows or changes a setting. */
function setting(key: string): (...values: string[]) => Advised {
  return (...values) => line('config', [key, ...values])
}

/** The start of every command line, with `--home` if a home directory is given. */
export function program(home?: string): string {
  return home === undefined ? 'potluck' : `potluck --home ${shellQuote(home)}`
}

/** Makes a command line from this file act on the given home directory. */
export function inHome(home: string | undefined, commandLine: Advised): string {
  return program(home) + commandLine.text.slice(program().length)
}

// The peer and its health
export const setup = command('setup')
export const setupWithInvite = command('setup', '--invite', 'INVITE')
export const start = command('start')
export const startHub = command('start', '--hub')
export const startOpen = command('start', '--network', 'open')
export const startListen = command('start', '--listen', 'ADDRESS')
export const stop = command('stop')
export const service = command('service')
export const serviceInstall = command('service install')
export const serviceRemove = command('service remove')
export const ui = command('ui')
export const status = command('status')
export const statusVerbose = command('status', '--verbose')
export const doctor = command('doctor')
export const risk = command('risk')
export const wait = command('wait')
export const alertsDismiss = command('alerts dismiss')
export const alertsTest = command('alerts test')

// Settings
export const config = command('config')
export const configAlertsUrl = setting('alerts.url')
export const configAnnounce = setting('announce')
export const configBootstrap = setting('bootstrap')
export const configCapacity = setting('capacity')
export const configCopies = setting('copies')
export const configDevices = setting('devices')
export const configGateway = setting('gateway')
export const configHubs = setting('hubs')
export const configLinksHome = setting('links.home')
export const configListen = setting('listen')
export const configLockMax = setting('lock.max')
export const configLockRescue = setting('lock.rescue')
export const configOffsiteExcept = setting('offsite.except')
export const configPageOrigins = setting('page.origins')
export const configPinsOrigins = setting('pins.origins')
export const configPresence = setting('presence')
export const configRendezvous = setting('rendezvous')
export const configS3Domain = setting('s3.domain')
export const configZone = setting('zone')

// Invites and members
export const invite = command('invite')
export const inviteAllFolders = command('invite', '--folders', 'all')
export const inviteFolders = command('invite', '--folders')
export const inviteHub = command('invite', '--hub')
export const inviteMember = command('invite', '--role', 'member')
export const inviteOnce = (role: string): Advised => line('invite', [], ['--role', role, '--once'])
export const inviteStorage = command('invite', '--role', 'storage', '--zone', 'NAME')
export const inviteStorageOnce = (zone: string): Advised =>
  line('invite', [], ['--role', 'storage', '--zone', zone, '--once'])
export const inviteToZone = command('invite', '--zone', 'NAME')
export const join = command('join')
export const leave = command('leave')
export const leaveKeepKeys = command('leave', '--keep-keys')
export const forget = command('forget')
export const members = command('members')
export const membersJson = command('members', '--json')
export const role = command('role')
export const secret = command('secret')
export const rotate = command('rotate')
export const rotateExclude = (...machines: string[]): Advised => line('rotate', [], ['--exclude', ...machines])
export const recover = command('recover')
export const recoverAcceptLoss = command('recover', '--accept-loss')
export const peers = command('peers')
export const connect = command('connect')

// Content, pins and names
export const add = command('add')
export const addOnlyHash = command('add', '--only-hash')
export const addStdin = command('add', '-')
export const exportCar = command('export')
export const get = command('get')
export const pinAdd = command('pin add')
export const pinLs = command('pin ls')
export const pinLsRemoved = command('pin ls', '--removed')
export const pinOrphans = command('pin orphans')
export const pinRestore = command('pin restore')
export const pinSet = (ref: string, copies: string): Advised => line('pin set', [ref], ['--copies', copies])
export const pinSetAll = command('pin set', '--all', '--copies', 'N')
export const pinRm = command('pin rm')
export const pinRmNow = command('pin rm', '--now')
export const publish = command('publish')
export const publishList = command('publish', '--list')
export const unpublish = command('unpublish')
export const denyAdd = command('deny add')
export const denyRm = command('deny rm')
export const denyLs = command('deny ls')
export const denyImport = command('deny import')
export const nameGet = command('name get')
export const nameLs = command('name ls')
export const namePolicyForAll = command("name policy ''")
export const ipnsLs = command('ipns ls')
export const ipnsExport = command('ipns export')
export const ipnsRm = command('ipns rm')
export const ipnsRestore = command('ipns restore')
export const ipnsLsRemoved = command('ipns ls', '--removed')
export const namePublish = command('name publish')
export const nameRm = command('name rm')
export const nameSet = command('name set')
export const nameSetMerge = command('name set', '--merge', 'VALUE')

// Disks
export const diskAdd = command('disk add')
export const diskLs = command('disk ls')
export const diskRemove = command('disk remove')
export const diskRemoveLost = command('disk remove', '--lost')
export const gc = command('gc')
export const verify = command('verify')

// Folders
export const folder = command('folder')
export const folderAccept = command('folder accept')
export const folderClose = command('folder close')
export const folderCreate = command('folder create')
export const folderGrant = command('folder grant')
export const folderKey = command('folder key')
export const folderLs = command('folder ls')
export const folderMerge = command('folder merge')
export const folderMv = command('folder mv')
export const folderOpen = command('folder open')
export const folderPut = command('folder put')
export const folderRecover = command('folder recover')
export const folderRecoverFrom = command('folder recover', '--from', 'ADDRESS')
export const folderResume = command('folder resume')
export const folderRevert = command('folder revert')
export const folderRm = command('folder rm')
export const folderSelect = command('folder select')
export const folderSelectAll = command('folder select', '--all')
export const folderSetHistoryMax = command('folder set', '--history-max', 'SIZE')
export const folderSetLean = command('folder set', '--lean')
export const folderSetNoLean = command('folder set', '--no-lean')
export const folderSetPath = command('folder set', '--path', 'DIR')
export const folderSetPrivate = command('folder set', '--private')
export const folderSetReadsAvailable = command('folder set', '--reads', 'available')
export const folderSettle = command('folder settle')
export const folderShare = command('folder share')
export const folderShareAs = command('folder share', '--name', 'NAME')
export const folderShareYes = command('folder share', '--yes')
export const folderStatus = command('folder status')
export const folderStatusDisk = command('folder status', '--disk')

// The history of a folder
export const folderDismiss = command('folder dismiss')
export const folderLocks = command('folder locks')
export const folderPurge = command('folder purge')
export const copySnapshot = (name: string, snapshot: string): Advised =>
  line('folder restore', [name], ['--snapshot', snapshot, '-o', 'DIR'])
export const folderRestore = command('folder restore')
export const folderRestoreAt = (name: string, path: string, at: string): Advised =>
  line('folder restore', [name, path], ['--at', at])
export const restoreSnapshot = (name: string, snapshot: string): Advised =>
  line('folder restore', [name], ['--snapshot', snapshot])
export const undoMassChange = (name: string, snapshot: string): Advised =>
  line('folder restore', [name], ['--snapshot', snapshot, '--affected-only'])
export const undoMassDeletion = (name: string, snapshot: string): Advised =>
  line('folder restore', [name], ['--snapshot', snapshot, '--affected-only', '--deleted-only'])
export const folderSnapshot = command('folder snapshot')
export const folderSnapshotRemove = command('folder snapshot', '--remove')
export const folderSnapshots = command('folder snapshots')
export const folderVersions = command('folder versions')

// Recovery kits
export const kitCheck = command('kit check')
export const kitConfirm = command('kit confirm')
export const kitCreate = command('kit create')
export const kitLs = command('kit ls')
export const kitRestore = command('kit restore')
export const kitRestoreFromPaper = command("kit restore 'KEY' DIR")
export const kitRevoke = command('kit revoke')

// Access keys, links and mounts
export const keyCreate = command('key create')
export const keyCreateForName = (name: string, key: string): Advised =>
  line('key create', [name], ['--publish', '--ipns', key])
export const keyCreateForApi = command('key create', '--api')
export const keyCreateForFolder = (key: string, name: string): Advised => line('key create', [key], ['--folder', name])
export const keyCreateWithFolderFlag = command('key create', '--folder')
export const keyKeep = command('key keep')
export const keyLs = command('key ls')
export const keyRm = command('key rm')
export const link = command('link')
export const linkLs = command('link ls')
export const linkRm = command('link rm')
export const linkTicket = command('link', '--ticket')
export const send = command('send')
export const sendTo = command('send', '--to', 'TICKET')
export const followLs = command('follow ls')
export const followRm = command('follow rm')
export const mount = command('mount')
export const mountReadOnly = command('mount', '--read-only')
export const unmount = command('unmount')
export const unmountForce = command('unmount', '--force')
