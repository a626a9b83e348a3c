// LOCK and UNLOCK: taking, refreshing and releasing a lock. Locking a path that does not exist creates an empty file.
import { Readable } from 'node:stream'
import { childrenOf, element, serialize, type XmlElement } from '../http/xml.ts'
import { type DavCall, dav, sendXml } from './call.ts'
import { requireConditions, requireUnlocked } from './conditions.ts'
import { tokensIn } from './if-header.ts'
import { davLimits } from './limits.ts'
import type { Lock, LockRequest } from './locks.ts'
import { hrefOf } from './paths.ts'
import { Refusal } from './refusal.ts'
import { placeOf, type Resource, requireCreatable } from './resources.ts'
import { fileItem, store } from './write.ts'

export async function lock(call: DavCall): Promise<void> {
  const { locks } = call.services
  const info = await call.xml('lockinfo')
  if (!info) return await refresh(call)

  const lockRequest = {
    ...parseLockInfo(info),
    keyId: call.grant.id,
    isDeep: call.depth('0', 'infinity') === 'infinity',
  }

  // `change` waits for writes that have already passed their lock check, so none completes after the lock is granted.
  const { granted, isNew } = await call.change((resource) => acquire(call, resource, lockRequest))

  // Release the lock if the client has disconnected: it never got the token, so it could not unlock.
  if (call.signal.aborted) return locks.release(granted)

  call.response.setHeader('lock-token', `<${granted.token}>`)
  sendLock(call, isNew ? 201 : 200, granted)
}

export async function unlock(call: DavCall): Promise<void> {
  const { locks } = call.services
  const token = call.header('lock-token')?.replace(/^<|>$/g, '')
  if (!token) throw new Refusal(400, 'the Lock-Token header is missing')

  const resource = await call.locate('write')
  const heldLock = locks.covering(placeOf(resource)).find((candidate) => candidate.token === token)
  if (!heldLock)
    throw new Refusal(409, 'there is no such lock here', { condition: element('D:lock-token-matches-request-uri') })
  if (heldLock.keyId !== call.grant.id) throw new Refusal(403, 'the lock was made with another access key')

  locks.release(heldLock)
  call.end(204)
}

/** Takes the lock. If nothing is at the path, also creates an empty file there, and reports that as `isNew`. */
async function acquire(
  call: DavCall,
  resource: Resource,
  lockRequest: Omit<LockRequest, 'place' | 'href'>,
): Promise<{ granted: Lock; isNew: boolean }> {
  const { locks } = call.services
  const isNew = !resource.entry
  if (isNew) requireCreatable(resource)
  await requireConditions(call, resource)
  if (isNew) requireUnlocked(call, resource, 'name')

  const href = hrefOf(call.path, resource.entry?.item.type === 'folder')
  const granted = locks.acquire({ ...lockRequest, place: placeOf(resource), href }, secondsOf(call))
  try {
    if (isNew) await createEmpty(call, resource)
  } catch (error) {
    locks.release(granted)
    throw error
  }

  return { granted, isNew }
}

async function refresh(call: DavCall): Promise<void> {
  const { locks } = call.services
  const tokens = tokensIn(call.lists)
  if (tokens.size === 0) throw new Refusal(400, 'a LOCK needs a body, or a lock token in its If header')

  const resource = await call.locate('write')
  await requireConditions(call, resource)
  const heldLock = locks
    .covering(placeOf(resource))
    .find(({ token, keyId }) => tokens.has(token) && keyId === call.grant.id)
  if (!heldLock)
    throw new Refusal(412, 'there is no such lock here', { condition: element('D:lock-token-matches-request-uri') })

  locks.refresh(heldLock, secondsOf(call))
  sendLock(call, 200, heldLock)
}

function parseLockInfo(info: XmlElement): Pick<LockRequest, 'isExclusive' | 'owner'> {
  const has = (parent: string, name: string): boolean =>
    childrenOf(childrenOf(info, parent, dav)[0], name, dav).length > 0

  const isExclusive = has('lockscope', 'exclusive')
  if (!has('locktype', 'write') || isExclusive === has('lockscope', 'shared'))
    throw new Refusal(400, 'a lock must be an exclusive or a shared write lock')

  const [owner] = childrenOf(info, 'owner', dav).map(serialize)
  if (Buffer.byteLength(owner?.xml ?? '') > davLimits.lockOwnerBytesMax)
    throw new Refusal(413, `the owner of a lock is limited to ${davLimits.lockOwnerBytesMax} bytes`)
  return { isExclusive, owner }
}

function secondsOf(call: DavCall): number {
  const seconds = /^second-(\d+)/i.exec(call.header('timeout') ?? '')?.[1]
  return seconds === undefined ? davLimits.lockSecondsMax : Math.max(1, Number(seconds))
}

async function createEmpty(call: DavCall, resource: Resource): Promise<void> {
  await using content = await call.services.served.ingest(resource.folder, Readable.from([]), { signal: call.signal })
  await store(call, resource, { item: fileItem(call, resource, content) })
}

function sendLock(call: DavCall, status: number, heldLock: Lock): void {
  sendXml(call.response, status, 'D:prop', element('D:lockdiscovery', call.services.locks.describe(heldLock)))
}
