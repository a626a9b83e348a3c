// Start at login on Windows, without administrator rights: a value in the user's Run key starts a script in Windows
// Script Host, which runs the peer without a console window and restarts it after a failure. Nothing is run or written
// here.
import { win32 } from 'node:path'
import { windowsProgram } from '../../base/platform.ts'
import { NodeError } from '../home/errors.ts'

const runKey = 'HKCU\\Software\\Microsoft\\Windows\\CurrentVersion\\Run'
/**
 * Where Task Manager records whether a startup item is enabled. Each value has 12 bytes, and the first is odd for a
 * disabled item. An item without a value is enabled.
 */
const approvedKey = 'HKCU\\Software\\Microsoft\\Windows\\CurrentVersion\\Explorer\\StartupApproved\\Run'

interface LoginOptions {
  name: string
  userHome: string
  home: string
  command: readonly string[]
  installId: string
}

interface LoginItem {
  file: string
  text: string
  homeIn(text: string): string | undefined
  log: string
  install: string[][]
  isEnabled: string[]
  switchedOff: { command: string[]; output: RegExp }
  remove: string[][]
  launch: string[]
}

/** Throws SERVICE_FAILED for a path that cannot be passed on unchanged. */
export function windowsLoginItem({ name, userHome, home, command, installId }: LoginOptions): LoginItem {
  const file = win32.join(userHome, 'AppData', 'Local', 'potluck', `${name}.js`)
  const log = win32.join(home, 'service.log')
  const text = scriptText({ home, command, installId }, log)

  const host = windowsProgram('wscript')
  const flags = ['//B', '//E:JScript']
  const atLogin = [quoted(host), ...flags, quoted(file)].join(' ')

  const reg = windowsProgram('reg')
  const register = [reg, 'add', runKey, '/v', name, '/t', 'REG_SZ', '/d', atLogin, '/f']
  const unregister = [reg, 'delete', runKey, '/v', name, '/f']
  const approval = (verb: string): string[] => [reg, verb, approvedKey, '/v', name]
  const approve = [...approval('add'), '/t', 'REG_BINARY', '/d', '02'.padEnd(24, '0'), '/f']

  return {
    file,
    log,
    text,
    homeIn: homeInScript,
    install: [approve, register],
    isEnabled: [reg, 'query', runKey, '/v', name],
    switchedOff: { command: approval('query'), output: /REG_BINARY\s+\w[13579BDF]/i },
    // Add each value before deleting it, because deleting fails if the user has already removed it.
    remove: [register, unregister, approve, [...approval('delete'), '/f']],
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

/** Reads the home directory from the string literal with the path of config.json that `scriptText` writes. */
function homeInScript(text: string): string | undefined {
  const [, path] = /FileExists\(("(?:[^"\\\p{Cc}]|\\\\|\\u[\da-f]{4})*")\)/u.exec(text) ?? []
  return path && win32.dirname(JSON.parse(path))
}

/** Quotes an argument. Refuses `%`, which Windows expands even in quotes, and `"`. Doubles trailing backslashes. */
function quoted(word: string): string {
  if (/[%"]/.test(word))
    throw new NodeError('SERVICE_FAILED', `a path with % or " cannot be used for a start at login: ${word}`)
  return `"${word.replace(/\\+$/, '$&$&')}"`
}

/** A JScript string literal in pure ASCII, because the script is read in the system's code page. */
function literal(text: string): string {
  return JSON.stringify(text).replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
