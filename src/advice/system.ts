// Commands of the operating system and of other programs that messages suggest. They are only shown to the user, who
// pastes them into a shell. The commands of potluck itself are in commands.ts.
import { shellQuote, shellWord } from '../base/shell-word.ts'

export const enableLinger = 'sudo loginctl enable-linger $USER'

export const installFuseWithApt = 'sudo apt install fuse3'

export const installFuseWithDnf = 'sudo dnf install fuse3 fuse3-libs'

export const loadFuse = 'sudo modprobe fuse'

export const configureRclone =
  'rclone config create potluck webdav url=http://127.0.0.1:8081 vendor=owncloud user=files pass=SECRET --obscure'

export const mountWithRclone = 'rclone mount potluck: P: --vfs-cache-mode writes'

export function changeOwner(user: string, path: string): string {
  return `chown -R ${shellQuote(user)}: ${shellWord(path)}`
}

export function forwardPort(port: string, target: string): string {
  return `ssh -L ${port}:${target} HOST`
}
