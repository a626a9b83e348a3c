// Paths inside a mount, and the names that it accepts. Pure.
import { limits } from '../../core/limits.ts'
import { errno } from './errno.ts'

export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')))
export const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1)
export const childOf = (path: string, name: string): string => (path === '' ? name : `${path}/${name}`)

export function requireShortName(path: string): void {
  if (Buffer.byteLength(nameOf(path)) > limits.nameBytesMax) throw errno('ENAMETOOLONG')
}

/** Throws EILSEQ for invalid UTF-8. Such bytes arrive as U+FFFD, so different names would collide. */
export function requireUnicode(text: string): void {
  if (text.includes('\ufffd')) throw errno('EILSEQ')
}

export function requireDepth(path: string): void {
  if (path.split('/').length > limits.pathDepthMax) throw errno('ENAMETOOLONG')
}

export function requireNewPath(path: string): void {
  requireUnicode(nameOf(path))
  requireDepth(path)
}

/** The name of the staging subdirectory for files that stay on this machine (see local-files.ts). */
export const localName = 'local'
