// Failures of a mount that programs receive as POSIX error numbers. Any other error reaches them as EIO.

export function errno(code: `E${string}`): Error {
  return Object.assign(new Error(code), { code })
}
