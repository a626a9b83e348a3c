// File attributes that are not synchronized between machines: the Unix owner and group, extended attributes and, on
// Linux, ACLs. A newly written file inherits them from the file that it replaces.
import { chmod, lchown, lstat } from 'node:fs/promises'

import type * as xattrModule from '@napi-rs/xattr'

type Xattr = typeof xattrModule

/** The name is in a variable so that bundlers do not try to include the native module. */
const libraryName: string = '@napi-rs/xattr'

export type LocalAttribute = 'owner' | 'group' | 'extended attributes'

let loaded: Promise<Xattr | undefined> | undefined

/** Loads the library for extended attributes; undefined on systems for which it has no binary, such as Windows. */
function library(): Promise<Xattr | undefined> {
  loaded ??= Promise.try(
    (): Xattr => process.getBuiltinModule('node:module').createRequire(import.meta.url)(libraryName),
    // Without the library, files are treated as having no extended attributes.
  ).catch(() => undefined)
  return loaded
}

/**
 * Attributes that are not inherited, because they describe the old content or grant it privileges. The kernel also
 * drops or rewrites them on a write.
 */
const boundToContent = /^(security\.(capability|ima|evm)|com\.apple\.(decmpfs|provenance|macl))$/
/** The extended attributes that users and their programs set, as opposed to labels that a system puts on every file. */
const setByUsers = /^(user\.|system\.posix_acl_|com\.apple\.(metadata:_kMDItemUserTags|ResourceFork))/

/** Many file systems have no extended attributes, or refuse to change a mode. */
function ignoreUnsupported(): undefined {}

async function namesAt(path: string): Promise<string[]> {
  const xattr = await library()
  const names = await xattr?.listAttributes(path).catch(ignoreUnsupported)
  return names ?? []
}

export async function hasExtendedAttributes(path: string): Promise<boolean> {
  const names = await namesAt(path)
  return names.some((name) => setByUsers.test(name))
}

/** One attribute as text. Undefined if it is not set, or cannot be read. */
export async function readNote(path: string, name: string): Promise<string | undefined> {
  const xattr = await library()
  const value = await xattr?.getAttribute(path, name).catch(ignoreUnsupported)
  return value?.toString()
}

/** Sets or removes one attribute, where the file system allows that. */
export async function writeNote(path: string, name: string, text: string | undefined): Promise<void> {
  const xattr = await library()
  const change = text === undefined ? xattr?.removeAttribute(path, name) : xattr?.setAttribute(path, name, text)
  await change?.catch(ignoreUnsupported)
}

/** Copies the local attributes to a new file, without changing its mode. Returns the kinds that could not be copied. */
export async function inheritAttributes(from: string, to: string): Promise<LocalAttribute[]> {
  const [oldStats, newStats, names] = await Promise.all([lstat(from), lstat(to), namesAt(from)])
  const lost = new Set<LocalAttribute>()

  if (names.length > 0) {
    // Make the file writable, which setting an attribute requires. Its mode is restored afterwards, which also undoes
    // any change of the mode by an ACL.
    await chmod(to, 0o600).catch(ignoreUnsupported)
    const isComplete = await copyExtendedAttributes(from, to, names)
    if (!isComplete) lost.add('extended attributes')
    await chmod(to, newStats.mode & 0o777).catch(ignoreUnsupported)
  }

  // An ID of -1 leaves the owner or the group unchanged.
  if (oldStats.gid !== newStats.gid) await lchown(to, -1, oldStats.gid).catch(() => lost.add('group'))
  if (oldStats.uid !== newStats.uid) await lchown(to, oldStats.uid, -1).catch(() => lost.add('owner'))

  return [...lost]
}

/** Copies the attributes that can be inherited. Returns false if any of them could not be copied. */
async function copyExtendedAttributes(from: string, to: string, names: string[]): Promise<boolean> {
  // The library is available, since it has listed the names.
  const xattr = (await library())!
  const inherited = names.filter((name) => !boundToContent.test(name))

  let isComplete = true
  // In this order `user.*` precedes the ACL (`system.*`), which may take the write permission away.
  for (const name of inherited.sort().reverse()) {
    try {
      const value = await xattr.getAttribute(from, name)
      await xattr.setAttribute(to, name, value ?? '')
    } catch {
      isComplete = false
    }
  }
  return isComplete
}
