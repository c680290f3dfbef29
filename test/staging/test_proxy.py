"""The proxy's statement counts, on which the check of idle clients and `./dev bench distance` rely."""

import pytest
from distance.statements import PARSERS, count_statements

TWO_STATEMENTS = {
    "postgres": b"\0\0\0\x09\0\3\0\0\0" + b"Q\0\0\0\x08END\0" + b"E\0\0\0\x09\0\0\0\0\0" + b"S\0\0\0\x04",
    "valkey": b"*2\r\n$3\r\nGET\r\n$4\r\n*1\r\n\r\n" + b"*1\r\n$4\r\nPING\r\n",
}


@pytest.mark.parametrize("protocol", PARSERS)
def test_the_count_does_not_depend_on_packet_boundaries(protocol):
    data = TWO_STATEMENTS[protocol]
    for boundary in range(len(data) + 1):
        first, rest = count_statements(PARSERS[protocol], data[:boundary])
        assert count_statements(PARSERS[protocol], rest + data[boundary:]) == (2 - first, b"")
