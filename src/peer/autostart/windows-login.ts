// Start at login on Windows, without administrator rights: a value in the user's Run key starts a script in Windows
// Script Host, which runs the peer without a console window and restarts it after a failure. Nothing is run or written
// here.
import { win32 } from 'node:path'
import { windowsProgram } from '../../base/platform.ts'
import { NodeError } from '../home/errors.ts'

const runKey = 'HKCU\\Software\\Microsoft\\Windows\\CurrentVersion\\Run'
/** Where Task Manager records whether a startup item is enabled. An item without a value there is enabled. */
const approvedKey = 'HKCU\\Software\\Microsoft\\Windows\\CurrentVersion\\Explorer\\StartupApproved\\Run'
/** Such a value has 12 bytes, in hex. The first byte is even for an enabled item, and odd for a disabled one. */
const enabledValue = '02'.padEnd(24, '0')
const disabledInOutput = /REG_BINARY\s+\w[13579BDF]/i

interface LoginOptions {
  name: string
  userHome: string
  home: string
  command: readonly string[]
  installId: string
}

/** A program and its arguments. */
type Command = string[]

interface LoginItem {
  /** The path of the script, and its content. */
  file: string
  text: string
  /** The home directory for which an installed script was written. */
  homeIn(text: string): string | undefined
  log: string
  install: Command[]
  /** Succeeds if the item is registered. */
  isEnabled: Command
  /** The command's output matches if the user has disabled the item in Task Manager. */
  switchedOff: { command: Command; output: RegExp }
  remove: Command[]
  /** Starts the script now. */
  launch: Command
}

/** Throws SERVICE_FAILED for a path that cannot be passed on unchanged. */
export function windowsLoginItem({ name, userHome, home, command, installId }: LoginOptions): LoginItem {
  const file = win32.join(userHome, 'AppData', 'Local', 'potluck', `${name}.js`)
  const log = win32.join(home, 'service.log')
  const text = scriptText({ home, command, installId }, log)

  const host = windowsProgram('wscript')
  // `//B` suppresses dialogs, and `//E` chooses the language whatever program `.js` files are associated with.
  const flags = ['//B', '//E:JScript']
  const atLogin = [quoted(host), ...flags, quoted(file)].join(' ')

  const reg = windowsProgram('reg')
  const register = [reg, 'add', runKey, '/v', name, '/t', 'REG_SZ', '/d', atLogin, '/f']
  const unregister = [reg, 'delete', runKey, '/v', name, '/f']
  const approve = [reg, 'add', approvedKey, '/v', name, '/t', 'REG_BINARY', '/d', enabledValue, '/f']
  const deleteApproval = [reg, 'delete', approvedKey, '/v', name, '/f']

  return {
    file,
    log,
    text,
    homeIn: homeInScript,
    install: [approve, register],
    isEnabled: [reg, 'query', runKey, '/v', name],
    switchedOff: { command: [reg, 'query', approvedKey, '/v', name], output: disabledInOutput },
    // Add each value before deleting it, because deleting fails if the user has already removed it.
    remove: [register, unregister, approve, deleteApproval],
    launch: [host, ...flags, file],
  }
}

function scriptText(
  { home, command, installId }: Pick<LoginOptions, 'home' | 'command' | 'installId'>,
  log: string,
): string {
  const program = [...command, '--home', home].map(quoted).join(' ')
  // Set the size of the thread pool here, because on Windows the launcher cannot replace its own process to do so.
  const start = `set UV_THREADPOOL_SIZE=16&& ${program} start --no-create --log text >>${quoted(log)} 2>&1`
  // `/d` skips the user's AutoRun commands, `/v:off` keeps `!` literal, and `/s` removes only the outermost quotes.
  const inShell = `${quoted(windowsProgram('cmd'))} /d /v:off /s /c "${start}"`

  return `// Written by 'potluck service install'. Ends when the peer stops cleanly, or this file is replaced or removed.
var files = new ActiveXObject("Scripting.FileSystemObject");
var shell = new ActiveXObject("WScript.Shell");
function isCurrent() {
  if (!files.FileExists(WScript.ScriptFullName)) return false;
  var file = files.OpenTextFile(WScript.ScriptFullName, 1);
  var text = file.ReadAll();
  file.Close();
  return text.indexOf(${literal(installId)}) >= 0;
}
var command = ${literal(inShell)};
while (isCurrent()) {
  // The disk of the home may be connected later.
  if (files.FileExists(${literal(win32.join(home, 'config.json'))}) && shell.Run(command, 0, true) === 0) break;
  WScript.Sleep(10000);
}
`
}

/** Matches a result of `literal` for a path: plain characters, escaped backslashes and Unicode escapes, in quotes. */
const pathLiteral = /"(?:[^"\\\p{Cc}]|\\\\|\\u[\da-f]{4})*"/u
const fileExistsCall = new RegExp(`FileExists\\((${pathLiteral.source})\\)`, 'u')

/** Reads the home directory from the call that `scriptText` writes, such as `FileExists("C:\\home\\config.json")`. */
function homeInScript(text: string): string | undefined {
  const [, configLiteral] = fileExistsCall.exec(text) ?? []
  return configLiteral && win32.dirname(JSON.parse(configLiteral))
}

/** Quotes an argument. Refuses `%`, which Windows expands even in quotes, and `"`. */
function quoted(word: string): string {
  if (/[%"]/.test(word))
    throw new NodeError('SERVICE_FAILED', `a path with % or " cannot be used for a start at login: ${word}`)

  // Double any backslashes at the end, or they would escape the closing quote.
  const escaped = word.replace(/\\+$/, (backslashes) => backslashes.repeat(2))
  return `"${escaped}"`
}

/** A JScript string literal in pure ASCII, because the script is read in the system's code page. */
function literal(text: string): string {
  return JSON.stringify(text).replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
