// The console's HTML and its icon. The scripts in page/ fill the document; it holds no data.

export const ICON = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32">
  <rect width="32" height="32" rx="8" fill="#2b62d9"/>
  <path d="M16 9 8.5 22h15z" fill="none" stroke="#fff" stroke-opacity=".6" stroke-width="1.6"/>
  <g fill="#fff"><circle cx="16" cy="9.5" r="4"/><circle cx="8.5" cy="22" r="3"/><circle cx="23.5" cy="22" r="3"/></g>
</svg>
`

export const DOCUMENT = `<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8">
    <meta name="viewport" content="width=device-width, initial-scale=1">
    <meta name="color-scheme" content="light dark">
    <title>raftbase</title>
    <link rel="icon" href="icon.svg">
    <link rel="stylesheet" href="style.css">
    <script type="module" src="main.js"></script>
  </head>
  <body>
    <header>
      <span class="brand"><img src="icon.svg" alt="" width="24" height="24">raftbase</span>
      <div id="bar"></div>
    </header>
    <main>
      <p class="notice empty">Asking the member…<noscript> The console needs JavaScript.</noscript></p>
    </main>
  </body>
</html>
`
