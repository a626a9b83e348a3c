// Adding many paths. Small files are added concurrently, but the output is the same as if they were added in sequence.
import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { LongOptions } from '../../../src/api/operation.ts'
import { addEach } from '../../../src/peer/operations/add-each.ts'
import { until } from '../../twins/until.ts'

const folder = await mkdtemp(join(tmpdir(), 'potluck-add-each-'))
after(() => rm(folder, { recursive: true }))
const small = ['a', 'b', 'c', 'd'].map((name) => join(folder, name))
for (const path of small) await writeFile(path, path)

/** Adds when the test says so. */
class Adding {
  readonly begun: string[] = []
  readonly #ends = new Map<string, { resolve: (text: string) => void; reject: (error: Error) => void }>()
  readonly #told = new Map<string, LongOptions['onProgress']>()

  readonly add = (path: string, { signal, onProgress }: LongOptions): Promise<string> => {
    const { promise, resolve, reject } = Promise.withResolvers<string>()
    this.begun.push(path)
    this.#ends.set(path, { resolve, reject })
    this.#told.set(path, onProgress)
    signal?.addEventListener('abort', () => reject(signal.reason), { once: true })
    return promise
  }

  end(path: string): void {
    this.#ends.get(path)!.resolve(`added ${path}`)
  }

  fail(path: string): void {
    this.#ends.get(path)!.reject(new Error(`no ${path}`))
  }

  progress(path: string): void {
    this.#told.get(path)?.({ phase: 'reading', done: 1, unit: 'bytes', note: path })
  }
}

/** What is given for these paths until it ends, and why it ended. */
function giving(adding: Adding, paths: string[], options: LongOptions = {}) {
  const given: string[] = []
  const all = async () => {
    for await (const { path, added, follows } of addEach(paths, adding.add, options)) {
      assert.equal(added, `added ${path}`)
      assert.equal(follows, path === paths[given.length], 'what follows can be told by its place')
      given.push(path)
    }
  }
  return { given, ended: all().catch((error: Error) => error.message) }
}

test('small files are added concurrently, and yielded in order', async () => {
  const adding = new Adding()
  const seen: (string | undefined)[] = []
  const { given, ended } = giving(adding, small, { onProgress: ({ note }) => seen.push(note) })
  await until('they are begun', () => adding.begun.length === small.length)
  for (const path of small) adding.progress(path)
  assert.deepEqual(seen, [small[0]])
  for (const path of small.toReversed()) adding.end(path)
  assert.equal(await ended, undefined)
  assert.deepEqual(given, small)
})

test('a directory is added alone', async () => {
  const adding = new Adding()
  const paths = [small[0]!, small[1]!, folder, small[2]!, small[3]!]
  const { given, ended } = giving(adding, paths)
  await until('they are begun', () => adding.begun.length === 2)
  adding.end(small[0]!)
  await until('one is given', () => given.length === 1)
  assert.equal(adding.begun.length, 2)
  adding.end(small[1]!)
  await until('they are begun', () => adding.begun.length === 3)
  assert.equal(given.length, 2)
  adding.end(folder)
  await until('they are begun', () => adding.begun.length === 5)
  for (const path of small.slice(2)) adding.end(path)
  assert.equal(await ended, undefined)
  assert.deepEqual(given, paths)
})

test('after a failure the rest is cancelled, and paths that were added anyway are reported', async () => {
  const adding = new Adding()
  const { given, ended } = giving(adding, [...small, folder])
  await until('they are begun', () => adding.begun.length === small.length)
  adding.end(small[0]!)
  adding.end(small[3]!)
  adding.fail(small[1]!)
  assert.equal(await ended, `no ${small[1]}`)
  assert.deepEqual(given, [small[0], small[3]])
  assert.equal(adding.begun.length, small.length)
})

test('an abort takes effect at once', async () => {
  const adding = new Adding()
  const stop = new AbortController()
  const { given, ended } = giving(adding, small, { signal: stop.signal })
  await until('they are begun', () => adding.begun.length === small.length)
  stop.abort(new Error('stopped'))
  assert.equal(await ended, 'stopped')
  assert.deepEqual(given, [])
})
