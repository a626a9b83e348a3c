// Small pictures beside words, drawn with one stroke on a grid of 24. They say nothing that the words do not: screen readers skip them.
import { html } from 'htm/preact'

const paths = {
  home: 'M4 11.2 12 4.5l8 6.7V19a1 1 0 0 1-1 1h-4.5v-5.5h-5V20H5a1 1 0 0 1-1-1z',
  folder:
    'M3.5 7a1.5 1.5 0 0 1 1.5-1.5h4.2l2.2 2.4H19A1.5 1.5 0 0 1 20.5 9.4V17a1.5 1.5 0 0 1-1.5 1.5H5A1.5 1.5 0 0 1 3.5 17z',
  machine: 'M5 5.5h14v9.5H5zM2.8 18.5h18.4',
  phone:
    'M8.5 3.5h7A1.5 1.5 0 0 1 17 5v14a1.5 1.5 0 0 1-1.5 1.5h-7A1.5 1.5 0 0 1 7 19V5a1.5 1.5 0 0 1 1.5-1.5zM11 17.5h2',
  key: 'M8 16a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7zM11.5 12.5h9V16M17 12.5V15',
  activity: 'M3.5 12.5h4l2.5-7 4 13 2.5-6h4',
  settings: 'M4 7.5h9M17 7.5h3M4 16.5h3M11 16.5h9M15 5.3v4.4M9 14.3v4.4',
  search: 'M10.8 17.1a6.3 6.3 0 1 0 0-12.6 6.3 6.3 0 0 0 0 12.6zM15.5 15.5 20 20',
  check: 'm5.5 12.7 4.2 4.2 8.8-9.6',
  alert: 'M12 7.2v6.2M12 16.9v.1',
  plus: 'M12 5.5v13M5.5 12h13',
  close: 'm6.5 6.5 11 11M17.5 6.5l-11 11',
  left: 'm14.5 6-6 6 6 6',
  grid: 'M4.5 4.5h6v6h-6zM13.5 4.5h6v6h-6zM4.5 13.5h6v6h-6zM13.5 13.5h6v6h-6z',
  list: 'M9 6.5h11M9 12h11M9 17.5h11M4.5 6.5v.1M4.5 12v.1M4.5 17.5v.1',
  right: 'm9.5 6 6 6-6 6',
  down: 'm6 9.5 6 6 6-6',
  up: 'M12 19V5.5M6 11l6-6 6 6',
  download: 'M12 4.5V15M6.5 10l5.5 5.5L17.5 10M5 19.5h14',
  file: 'M6.5 4h7.2L18 8.3V20H6.5zM13.5 4v4.5H18',
  image: 'M4.5 5.5h15v13h-15zM5 16l4.3-4.5 3.4 3.4 2.2-2.2 4.3 4.1M15 9.4v.1',
  sound:
    'M9.2 17.2V6.4l9-1.9v10.8M9.2 17.2a2.4 2.4 0 1 1-4.8 0 2.4 2.4 0 0 1 4.8 0zM18.2 15.3a2.4 2.4 0 1 1-4.8 0 2.4 2.4 0 0 1 4.8 0z',
  video: 'M4 6.5h11v11H4zM15 10.7l5-2.7v8l-5-2.7z',
  text: 'M6.5 4h7.2L18 8.3V20H6.5zM9.3 11.5h5.8M9.3 15h5.8',
  trash: 'M5 7h14M9.5 7V4.5h5V7M6.8 7l.9 12.5h8.6L17.2 7',
  clock: 'M12 20a8 8 0 1 0 0-16 8 8 0 0 0 0 16zM12 7.8V12l3 2',
  moon: 'M19 14.2A7.5 7.5 0 1 1 9.8 5a6.2 6.2 0 0 0 9.2 9.2z',
  link: 'M10 13.8a3.6 3.6 0 0 0 5.1 0l3.3-3.3a3.6 3.6 0 0 0-5.1-5.1l-1.1 1.1M14 10.2a3.6 3.6 0 0 0-5.1 0l-3.3 3.3a3.6 3.6 0 0 0 5.1 5.1l1.1-1.1',
  newFolder:
    'M3.5 7a1.5 1.5 0 0 1 1.5-1.5h4.2l2.2 2.4H19A1.5 1.5 0 0 1 20.5 9.4V17a1.5 1.5 0 0 1-1.5 1.5H5A1.5 1.5 0 0 1 3.5 17zM12 11v4.6M9.7 13.3h4.6',
  move: 'M3.5 7a1.5 1.5 0 0 1 1.5-1.5h4.2l2.2 2.4H19A1.5 1.5 0 0 1 20.5 9.4V17a1.5 1.5 0 0 1-1.5 1.5H5A1.5 1.5 0 0 1 3.5 17zM8.5 13.3h6.5M12.8 11l2.3 2.3-2.3 2.3',
  rename: 'M5 19l.8-4L16 4.8 19.2 8 9 18.2zM13.8 7l3.2 3.2',
  more: 'M6 12v.1M12 12v.1M18 12v.1',
  arrows: 'M7.5 19V6M4 9.5 7.5 6 11 9.5M16.5 5v13M13 14.5l3.5 3.5 3.5-3.5',
}

/** `name` is one of the table above. */
export const Icon = ({ name, size = 20 }) => html`
  <svg class="icon" width=${size} height=${size} viewBox="0 0 24 24" aria-hidden="true"><path d=${paths[name]} /></svg>
`
