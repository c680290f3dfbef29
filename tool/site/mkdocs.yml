# tool/build-site runs MkDocs with this file. hooks.py takes the navigation from doc/README.md.
site_name: FlowFabric
docs_dir: ../../doc
site_dir: ../../build/site
use_directory_urls: false
hooks: [hooks.py]
strict: true
validation:
  links: {anchors: warn, absolute_links: warn, unrecognized_links: warn}
not_in_nav: "*"
theme:
  name: material
  font: false # the theme would load its fonts from Google
  features: [content.code.copy, navigation.footer, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
plugins:
  - search:
      separator: '[\s\-.,:;=()\[\]"/]+'
markdown_extensions:
  - pymdownx.highlight:
      extend_pygments_lang: [{name: pyi, lang: python}]
  - pymdownx.superfences
  - pymdownx.tasklist
  - toc:
      permalink: true
      toc_depth: 4
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # the same anchors as on GitHub
