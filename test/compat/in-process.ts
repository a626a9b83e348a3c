// An earlier release and the present program as libraries in this process, on the same home directories.
import { join } from 'node:path'
import { after, before, type TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { createPeer } from '../../src/index.ts'
import { homesFor } from '../network/open/homes.ts'
import { openRelease } from '../twins/last-release.ts'

/** Call it in a suite. The result gives each test its own homes, and closes their peers when the test ends. */
export function besideRelease(commit: string) {
  const closing = new AsyncDisposableStack()
  let createOldPeer: typeof createPeer

  before(async () => {
    const { source } = closing.use(await openRelease(commit))
    createOldPeer = (await import(pathToFileURL(join(source, 'src/index.ts')).href)).createPeer
  })
  after(() => closing.disposeAsync())

  return async (t: TestContext) => {
    const { path, start } = await homesFor(t)
    const openOld = (name: string, settings = {}) => start(name, settings, createOldPeer)

    return { path, openOld, openPresent: start }
  }
}
