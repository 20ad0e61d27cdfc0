<keycontainer version="1.0" xmlns="urn:ietf:params:xml:ns:keyprov:pskc" xmlns:ds="http://www.w3.org/2000/09/xmldsig#" xmlns:xenc="http://www.w3.org/2001/04/xmlenc#">
<encryptionkey>
<ds:keyname>Pre-shared-key</ds:keyname>
</encryptionkey>
<macmethod algorithm="http://www.w3.org/2000/09/xmldsig#hmac-sha1">
<mackey><xenc:encryptionmethod algorithm="http://www.w3.org/2001/04/xmlenc#aes128-cbc"></xenc:encryptionmethod><xenc:cipherdata><xenc:ciphervalue>YW4gSVYgb2YgMTYgYnl0ZZ2wFJgZkc+yOK769ILCe1dDU9KCICPgFkxnCLvOCORK</xenc:ciphervalue></xenc:cipherdata></mackey>
</macmethod>
<keypackage>
<deviceinfo>
<manufacturer>new phone</manufacturer>
<serialno>TOTP0001A1B2</serialno>
</deviceinfo>
<key algorithm="urn:ietf:params:xml:ns:keyprov:pskc:totp" id="TOTP0001A1B2">
<issuer>privacyIDEA</issuer>
<algorithmparameters>
<responseformat encoding="DECIMAL" length="6"></responseformat>
<suite hashalgo="sha256"></suite>
</algorithmparameters>
<data>
<secret>
<encryptedvalue><xenc:encryptionmethod algorithm="http://www.w3.org/2001/04/xmlenc#aes128-cbc"></xenc:encryptionmethod><xenc:cipherdata><xenc:ciphervalue>YW4gSVYgb2YgMTYgYnl0ZaYhRtttgNWZklQwjGPNfOZKjCYzd7UleILdh2ClZNNbkxD2DF7gJEBuUQhVAfhkcw==</xenc:ciphervalue></xenc:cipherdata></encryptedvalue><valuemac>8McA69a5+dwqY2ta4D8yMw+JshE=</valuemac>
</secret>
<time>
<plainvalue>0</plainvalue>
</time>
<timeinterval>
<plainvalue>30</plainvalue>
</timeinterval>
<counter>
<plainvalue>58907520</plainvalue>
</counter>
<timedrift>
<plainvalue>-61.482913</plainvalue>
</timedrift>
</data>
</key>
</keypackage>
<keypackage>
<deviceinfo>
<manufacturer></manufacturer>
<serialno>OATH0001C3D4</serialno>
</deviceinfo>
<key algorithm="urn:ietf:params:xml:ns:keyprov:pskc:hotp" id="OATH0001C3D4">
<issuer>privacyIDEA</issuer>
<algorithmparameters>
<responseformat encoding="DECIMAL" length="8"></responseformat>
<suite hashalgo="sha1"></suite>
</algorithmparameters>
<data>
<secret>
<encryptedvalue><xenc:encryptionmethod algorithm="http://www.w3.org/2001/04/xmlenc#aes128-cbc"></xenc:encryptionmethod><xenc:cipherdata><xenc:ciphervalue>YW4gSVYgb2YgMTYgYnl0ZaYhRtttgNWZklQwjGPNfOZVxd1oGkG5sFdTy3zCo3Mk</xenc:ciphervalue></xenc:cipherdata></encryptedvalue><valuemac>Xs7/m0n8wJ3vY+MGReXEMMJuuaw=</valuemac>
</secret>
<time>
<plainvalue>0</plainvalue>
</time>
<timeinterval>
<plainvalue>0</plainvalue>
</timeinterval>
<counter>
<plainvalue>42</plainvalue>
</counter>
<timedrift>
<plainvalue>0</plainvalue>
</timedrift>
</data>
</key>
</keypackage>
</keycontainer>
