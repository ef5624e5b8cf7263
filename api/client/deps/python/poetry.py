"""A plugin by which Poetry takes packages from the directory above this one, because a build has no network."""

import io
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

import requests
from poetry.core.packages.utils.link import Link
from poetry.plugins.plugin import Plugin
from poetry.repositories.legacy_repository import LegacyRepository
from poetry.repositories.pypi_repository import PyPiRepository

FILES = Path(__file__).resolve().parent.parent


def links(_repository, package):
    """Returns the files that the lock file has for a package and that are here."""
    return [
        Link("https://gavel.invalid/%s#%s" % (quote(f["file"]), f["hash"].replace(":", "=")))
        for f in package.files
        if (FILES / f["file"]).is_file()
    ]


class Directory(requests.adapters.BaseAdapter):
    """Answers a request with the file that its URL ends in."""

    def send(self, request, **_):
        file = FILES / Path(unquote(urlsplit(request.url).path)).name
        answer = requests.Response()
        answer.url, answer.request = request.url, request
        answer.status_code, answer.raw = (200, file.open("rb")) if file.is_file() else (404, io.BytesIO())
        return answer

    def close(self):
        pass


class Offline(Plugin):
    def activate(self, _poetry, _io):
        LegacyRepository.find_links_for_package = PyPiRepository.find_links_for_package = links
        requests.Session.get_adapter = lambda _session, url: Directory()
