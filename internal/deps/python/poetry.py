"""A plugin by which Poetry takes packages from the directory above this one, because a build has no network."""

import io
import re
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

import requests
from poetry.plugins.plugin import Plugin
from poetry.repositories.legacy_repository import LegacyRepository

FILES = Path(__file__).resolve().parent.parent
INDEX = "https://gavel.invalid"


class Directory(requests.adapters.BaseAdapter):
    """Answers as an index: /NAME/ lists a package's files, and another URL is the file that it ends in."""

    def send(self, request, **_):
        path = unquote(urlsplit(request.url).path)
        name = Path(path).name
        answer = requests.Response()
        answer.url, answer.request, answer.status_code = request.url, request, 200
        if path.endswith("/"):
            files = [f.name for f in sorted(FILES.iterdir()) if re.sub("[-_.]+", "-", f.name.lower()).startswith(name + "-")]
            answer.raw = io.BytesIO("".join('<a href="/%s">%s</a>' % (quote(f), f) for f in files).encode())
        elif (FILES / name).is_file():
            answer.raw = (FILES / name).open("rb")
        else:
            answer.status_code, answer.raw = 404, io.BytesIO()
        return answer

    def close(self):
        pass


class Offline(Plugin):
    def activate(self, poetry, _io):
        requests.Session.get_adapter = lambda _session, url: Directory()
        # The lock file names its indexes. A package that names none comes from the first.
        names = {r.name.lower() for r in getattr(poetry.pool, "all_repositories", poetry.pool.repositories)}
        pool = type(poetry.pool)()
        for name in sorted(names - {"pypi"} | {"gavel"}):
            pool.add_repository(LegacyRepository(name, INDEX, disable_cache=True))
        poetry.set_pool(pool)
