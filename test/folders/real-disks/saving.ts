// What real programs do to files, as one machine's user. It runs as a process of that user, since only they may enter a mount, and
// answers each line of JSON with one. Every saved content has a token of its own.
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import * as fs from 'node:fs'
import { basename, dirname, extname, join, relative } from 'node:path'
import { createInterface } from 'node:readline'
import { DatabaseSync } from 'node:sqlite'

const tokensIn = (text: string): string[] => text.match(/<[\w.]+>/g) ?? []
const isCopy = (path: string) => path.includes('(conflict of ')
const git = (directory: string, ...args: string[]) =>
  execFileSync('git', ['-c', 'user.name=t', '-c', 'user.email=t@example.com', ...args], {
    cwd: directory,
    encoding: 'utf8',
    stdio: 'pipe',
  })

function filesBelow(directory: string): string[] {
  const entries = fs.readdirSync(directory, { withFileTypes: true }).filter(({ name }) => !name.startsWith('.potluck'))
  return entries
    .flatMap((entry) => (entry.isDirectory() ? filesBelow(join(directory, entry.name)) : join(directory, entry.name)))
    .sort()
}

/** The tokens that this machine's user has saved, and those that they saw and replaced or deleted. */
const ledger = { saved: [] as string[], replaced: [] as string[] }

function write(path: string, text: string, flag = 'w'): void {
  fs.writeFileSync(path, text, { flag, flush: true })
}

/** Each pauses where the peer may look at the files. */
const saves = {
  *inPlace(path, text) {
    fs.writeFileSync(path, text)
    yield
  },
  *byRename(path, text) {
    write(`${path}.tmp`, text)
    yield
    fs.renameSync(`${path}.tmp`, path)
  },
  *vim(path, text) {
    const swap = join(dirname(path), `.${basename(path)}.swp`)
    write(swap, 'swap')
    fs.renameSync(path, `${path}~`)
    yield
    write(path, text)
    for (const one of [`${path}~`, swap]) fs.rmSync(one)
  },
  *office(path, text) {
    const [lock, next, old] = [`~$${basename(path)}`, '~WRD1.tmp', '~WRL1.tmp'].map((name) => join(dirname(path), name))
    write(lock, 'owner')
    write(next, text)
    fs.renameSync(path, old)
    yield
    fs.renameSync(next, path)
    for (const one of [old, lock]) fs.rmSync(one)
  },
  *passwordManager(path, text) {
    write(`${path}.new`, text)
    fs.rmSync(path)
    yield
    fs.renameSync(`${path}.new`, path)
  },
  *deletion(path) {
    fs.rmSync(path)
    yield
  },
}

const programs = {
  *save({ top, token, choice, way }) {
    const documents = filesBelow(join(top, 'work')).filter((path) => way === 'deletion' || !isCopy(path))
    const path = documents[choice % documents.length]
    if (!path) return
    const seen = tokensIn(fs.readFileSync(path, 'utf8'))
    yield* saves[way](path, `${token}\n`)
    ledger.replaced.push(...seen)
    if (way !== 'deletion') ledger.saved.push(token)
  },
  *rename({ top, token, choice, isDirectory }) {
    const documents = filesBelow(join(top, 'work'))
    const file = documents[choice % documents.length]
    const from = isDirectory && file && basename(dirname(file)) !== 'work' ? dirname(file) : file
    if (from) fs.renameSync(from, join(dirname(from), token.replace(/\W/g, '') + extname(from)))
    yield
  },
  *download({ top, token }) {
    const path = join(top, 'work/download.bin')
    fs.mkdirSync(dirname(path), { recursive: true })
    write(`${path}.part`, 'x'.repeat(5_000))
    yield
    write(`${path}.part`, token, 'a')
    if (fs.existsSync(path)) ledger.replaced.push(...tokensIn(fs.readFileSync(path, 'utf8')))
    fs.renameSync(`${path}.part`, path)
    ledger.saved.push(token)
  },
  *sqlite({ top, token, journal }) {
    using database = new DatabaseSync(join(top, 'app.db'))
    database.exec(`pragma journal_mode=${journal}; create table if not exists t(v); insert into t values ('${token}')`)
    yield
    database.exec(`insert into t values ('${token.replace('>', '.2>')}')`)
    ledger.saved.push(token, token.replace('>', '.2>'))
  },
  *git({ top, token }) {
    const directory = join(top, 'code')
    write(join(directory, 'main.c'), token)
    git(directory, 'add', 'main.c')
    yield
    git(directory, 'commit', '-qm', token)
    ledger.saved.push(token)
  },
  *begin({ top, token, hasGit }) {
    for (const [at, name] of ['a.txt', 'notes/b.txt'].entries()) {
      fs.mkdirSync(dirname(join(top, 'work', name)), { recursive: true })
      write(join(top, 'work', name), token.replace('>', `.${at}>`))
      ledger.saved.push(token.replace('>', `.${at}>`))
    }
    if (!hasGit) return
    git(top, 'init', '-q', '--template=', 'code')
    yield* programs.git({ top, token })
  },
}

function rowsOf(path: string): string[] {
  const copy = join(process.env.HOME, `${process.pid}.db`)
  fs.writeFileSync(copy, fs.readFileSync(path))
  using database = new DatabaseSync(copy)
  const { integrity_check: verdict } = database.prepare('pragma integrity_check').get()
  if (verdict !== 'ok') throw new Error(`${path}: ${verdict}`)
  return database
    .prepare('select v from t')
    .all()
    .map(({ v }) => `${v}`)
}

let running: Generator[] = []
const requests = {
  /** Runs each up to its pause. */
  start(steps) {
    running = steps.map((step) => programs[step.program](step))
    for (const program of running) program.next()
  },
  finish() {
    for (const program of running) Array.from(program)
  },
  ledger: () => ledger,
  /** SQLite's journals are of one machine. */
  hashes: (top) =>
    filesBelow(top)
      .filter((path) => !/db-(wal|shm|journal)$/.test(path))
      .map((path) => `${relative(top, path)} ${hash('sha1', fs.readFileSync(path))}`),
  /** Throws if a database or a repository is damaged. */
  tokens: (top) =>
    filesBelow(top).flatMap((path) => {
      if (path.endsWith('.db')) return rowsOf(path)
      // A program would replace a file of such a name without looking.
      if (/(~|\.(tmp|new|part))$/.test(path)) return []
      if (path.includes('/work/')) return tokensIn(fs.readFileSync(path, 'utf8'))
      if (!path.endsWith('/.git/HEAD')) return []
      git(dirname(path), 'fsck', '--no-dangling')
      return tokensIn(git(dirname(path), 'log', '--all', '--format=%s'))
    }),
}

for await (const line of createInterface({ input: process.stdin })) {
  const [name, argument] = JSON.parse(line)
  try {
    console.log(JSON.stringify({ result: requests[name](argument) }))
  } catch (error) {
    console.log(JSON.stringify({ error: error.stack }))
  }
}
